# The S3 server of the tests.

$(BIN)/tools/versitygw: .ci/s3server/go.mod .ci/s3server/go.sum
	$(TOOL)
