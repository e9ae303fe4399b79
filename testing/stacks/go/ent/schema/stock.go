// Package schema is what ent generates its client from.
package schema

import (
	"entgo.io/ent"
	"entgo.io/ent/dialect/entsql"
	"entgo.io/ent/schema"
	"entgo.io/ent/schema/field"
)

// Stock is the shop's table.
type Stock struct{ ent.Schema }

// Fields are its columns.
func (Stock) Fields() []ent.Field {
	return []ent.Field{field.Int("id").StorageKey("sku"), field.Int("quantity")}
}

// Annotations name the table.
func (Stock) Annotations() []schema.Annotation {
	return []schema.Annotation{entsql.Annotation{Table: "stock"}}
}
