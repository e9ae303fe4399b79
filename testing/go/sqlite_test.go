package user

// A driver for the SQLite in Python's standard library. The drivers for Go need cgo, or take minutes
// to compile and to lint.

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"io"
	"os/exec"
)

const sqliteProgram = `
import json, sqlite3, sys
db = sqlite3.connect(sys.argv[1], isolation_level=None, timeout=60)
for line in sys.stdin:
    try:
        cursor = db.execute(*json.loads(line))
        reply = {"Values": [row[0] for row in cursor], "Changed": cursor.rowcount}
    except sqlite3.Error as error:
        reply = {"Error": str(error)}
    print(json.dumps(reply), flush=True)
`

func init() { sql.Register("sqlite", sqliteDriver{}) }

type sqliteDriver struct{}

func (sqliteDriver) Open(path string) (driver.Conn, error) {
	python := exec.Command("python3", "-I", "-S", "-c", sqliteProgram, path)
	requests, err := python.StdinPipe()
	if err != nil {
		return nil, err
	}
	replies, err := python.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &sqliteConn{python, requests, json.NewDecoder(replies)}, python.Start()
}

type sqliteConn struct {
	python   *exec.Cmd
	requests io.WriteCloser
	replies  *json.Decoder
}

func (c *sqliteConn) run(statement string, args []driver.NamedValue) (*sqliteReply, error) {
	values := []any{}
	for _, arg := range args {
		values = append(values, arg.Value)
	}
	reply := &sqliteReply{}
	if err := json.NewEncoder(c.requests).Encode([]any{statement, values}); err != nil {
		return reply, err
	}
	if err := c.replies.Decode(reply); err != nil || reply.Error == "" {
		return reply, err
	}
	return reply, errors.New(reply.Error)
}

func (c *sqliteConn) ExecContext(_ context.Context, statement string, args []driver.NamedValue) (driver.Result, error) {
	reply, err := c.run(statement, args)
	return driver.RowsAffected(reply.Changed), err
}

func (c *sqliteConn) QueryContext(_ context.Context, statement string, args []driver.NamedValue) (driver.Rows, error) {
	return c.run(statement, args)
}

func (c *sqliteConn) command(statement string) error {
	_, err := c.run(statement, nil)
	return err
}

func (c *sqliteConn) Begin() (driver.Tx, error)           { return c, c.command("BEGIN") }
func (c *sqliteConn) Commit() error                       { return c.command("COMMIT") }
func (c *sqliteConn) Rollback() error                     { return c.command("ROLLBACK") }
func (c *sqliteConn) Prepare(string) (driver.Stmt, error) { return nil, errors.ErrUnsupported }
func (c *sqliteConn) Close() error                        { return errors.Join(c.requests.Close(), c.python.Wait()) }

// sqliteReply has rows of one integer.
type sqliteReply struct {
	Values  []int64
	Changed int64
	Error   string
}

func (r *sqliteReply) Columns() []string { return []string{"value"} }
func (r *sqliteReply) Close() error      { return nil }

func (r *sqliteReply) Next(row []driver.Value) error {
	if len(r.Values) == 0 {
		return io.EOF
	}
	row[0] = r.Values[0]
	r.Values = r.Values[1:]
	return nil
}
