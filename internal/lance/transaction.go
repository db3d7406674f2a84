package lance

import "context"

// Write is what the transaction of one version says of the call that made it.
type Write struct {
	Operation int32  // 0: its transaction cannot be read
	Ours      bool   // a repair, an undo or the barrier of a cleanup
	Columns   string // their names and types, to be compared
	Predicate string // of a delete; it holds the application's values
	Upsert    bool   // an Update that is not known to come from update()

	Transaction string // the path of its file
	Deletes     Deletes
}

// WriteDecoder decodes a write.
type WriteDecoder struct {
	outliner
	write    Write
	columns  []byte
	topLevel int // columns
}

// Result returns what has been decoded.
func (r *WriteDecoder) Result() Write {
	w := r.write
	w.Ours = w.Ours || r.Guarded()
	w.Columns = string(r.columns)
	w.Transaction = r.Transaction
	return w
}

// DecodeManifest takes in a version. If that does not hold its operation, it returns the path of the transaction's file.
func (r *WriteDecoder) DecodeManifest(ctx context.Context, object Object) (path string, _ error) {
	if err := r.manifest(ctx, object); err != nil || r.write.Operation != 0 {
		return "", err
	}
	return r.Transaction, nil
}

func (r *WriteDecoder) manifest(ctx context.Context, object Object) error {
	const column, transactionFile, inline, inlineSince15 = 1, 12, 21, 23
	file, message, err := openManifest(ctx, object)
	if err != nil {
		return err
	}
	position := int64(-1)
	wanted := func(field int32) bool { return field == column || field == transactionFile }
	err = message.walk(wanted, func(field int32, v value) error {
		switch field {
		case column:
			r.addColumn(r.flat(v))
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

func (r *WriteDecoder) addColumn(f flat) {
	r.columns = appendColumn(r.columns, &f)
	if parent, _ := f[4].int32(); parent == TopLevel {
		r.topLevel++
	}
}

// DecodeFile takes in the file of a transaction.
func (r *WriteDecoder) DecodeFile(ctx context.Context, object Object) error {
	return r.decode(&section{ctx: ctx, file: object, end: object.Size()})
}

// decode takes in a transaction. The numbers are those of the fields in Lance's transaction.proto.
func (r *WriteDecoder) decode(transaction *section) error {
	const property = 4
	wanted := func(field int32) bool {
		if field >= OpFirst { // it is noted here, since a walk visits no field that it skips
			r.write.Operation = field
		}
		return field == property || field == OpDelete || field == OpUpdate
	}
	return transaction.walk(wanted, func(field int32, v value) error {
		f := r.fields(v)
		switch field {
		case property:
			r.write.Ours = r.write.Ours || f.text(1) == "lancemaster"
		case OpDelete:
			r.write.Predicate = f.text(3)
			r.write.Deletes = r.deletesOf(field, f)
		case OpUpdate:
			r.write.Upsert = r.mayBeUpsert(f)
			r.write.Deletes = r.deletesOf(field, f)
		}
		return r.err
	})
}

// mayBeUpsert goes by the columns that an Update lists since Lance 0.39: update() those that it sets, an upsert all or none.
func (r *WriteDecoder) mayBeUpsert(update fields) bool {
	var listed []int32
	for _, v := range update[6] {
		listed, _ = v.int32s(listed, MaxMessage) // of a damaged list, its beginning counts
	}
	return len(listed) == 0 || len(listed) >= r.topLevel
}
