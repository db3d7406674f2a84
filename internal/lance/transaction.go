package lance

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
)

// write is what the transaction of one version says of the call that made it.
type write struct {
	operation int32  // 0: its transaction cannot be read
	ours      bool   // a repair, an undo or the barrier of a cleanup
	columns   string // their names and types
	predicate string // of a delete; it holds the application's values
	upsert    bool   // an Update that is not known to come from update()
}

// writeReader decodes a write.
type writeReader struct {
	outliner
	write    write
	topLevel int // columns
}

// readWrite reads the transaction of a version, from its manifest or else from its own file. One that is gone, damaged or
// too large has no operation.
func readWrite(ctx context.Context, in folder, m manifest) (write, error) {
	var r writeReader
	err := r.readManifest(ctx, in, m)
	if err == nil && r.write.operation == 0 && r.transaction != "" {
		err = r.readFile(ctx, in)
	}
	switch {
	case err == nil:
		r.write.ours = r.write.ours || r.guarded()
		return r.write, nil
	case isIOError(err) && !errors.Is(err, fs.ErrNotExist):
		return write{}, readError(ctx, err, m.name)
	}
	return write{columns: r.write.columns}, ctx.Err()
}

func (r *writeReader) readManifest(ctx context.Context, in folder, m manifest) error {
	const column, transactionFile, inline, inlineSince15 = 1, 12, 21, 23
	object, err := in.openFile(ctx, m.entry)
	if err != nil {
		return &ioError{err}
	}
	defer object.Close()
	file, message, err := openManifest(ctx, object)
	if err != nil {
		return err
	}
	position := int64(-1)
	wanted := func(field int32) bool { return field == column || field == transactionFile }
	err = message.walk(wanted, func(field int32, v value) error {
		switch field {
		case column:
			r.addColumn(r.fields(v))
		case transactionFile:
			r.field(field, v)
		case inline, inlineSince15:
			position = signed(v.number)
		}
		return r.err
	})
	if err != nil || position < 0 {
		return err
	}
	transaction, err := openSection(ctx, file, position, message.end)
	if err != nil {
		return err
	}
	return r.decode(transaction)
}

func (r *writeReader) addColumn(f fields) {
	r.write.columns += fmt.Sprintf("%q %q\n", f.text(2), f.text(5))
	if parent, _ := f.last(4).int32(); parent == TopLevel {
		r.topLevel++
	}
}

func (r *writeReader) readFile(ctx context.Context, in folder) error {
	if !fs.ValidPath(r.transaction) {
		return fs.ErrInvalid
	}
	object, err := in.openPath(ctx, r.transaction)
	if err != nil {
		return &ioError{err}
	}
	defer object.Close()
	return r.decode(&section{ctx: ctx, file: object, end: object.Size()})
}

// decode takes in a transaction. The numbers are those of the fields in Lance's transaction.proto.
func (r *writeReader) decode(transaction *section) error {
	const property = 4
	wanted := func(field int32) bool {
		if field >= opFirst { // it is noted here, since a walk visits no field that it skips
			r.write.operation = field
		}
		return field == property || field == opDelete || field == opUpdate
	}
	return transaction.walk(wanted, func(field int32, v value) error {
		f := r.fields(v)
		switch field {
		case property:
			r.write.ours = r.write.ours || f.text(1) == "lancemaster"
		case opDelete:
			r.write.predicate = f.text(3)
		case opUpdate:
			r.write.upsert = r.mayBeUpsert(f)
		}
		return r.err
	})
}

// mayBeUpsert goes by the columns that an Update lists since Lance 0.39: update() those that it sets, an upsert all or none.
func (r *writeReader) mayBeUpsert(update fields) bool {
	var listed []int32
	for _, v := range update[6] {
		listed, _ = v.int32s(listed, maxMessage) // of a damaged list, its beginning counts
	}
	return len(listed) == 0 || len(listed) >= r.topLevel
}
