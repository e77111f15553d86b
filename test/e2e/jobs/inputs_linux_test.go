package jobs_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"

	"github.com/ProtonMail/go-crypto/openpgp"
	"github.com/ProtonMail/go-crypto/openpgp/packet"
	"github.com/xuri/excelize/v2"
)

// marker occurs once in each record of every format, so that the records of an output can be counted.
const marker = "SKU"

// input returns a file with so many records.
type input func(b *testing.B, records int) []byte

// order returns the fields of a record: id, sku, customer, price, quantity and day. A customer has about ten orders.
func order(i, records int) []any {
	return []any{
		i, fmt.Sprintf("%s-%06d", marker, i*7919%100003), fmt.Sprint("c", i%(records/10+1)), float64(i%9000+100) / 100, i%9 + 1,
		fmt.Sprintf("2026-%02d-%02d", i%12+1, i%28+1),
	}
}

// text formats each order by a layout whose verbs have explicit indexes.
func text(header, layout, separator, footer string) input {
	return func(_ *testing.B, records int) []byte {
		formatted := make([]string, records)
		for i := range formatted {
			formatted[i] = fmt.Sprintf(layout, order(i, records)...)
		}
		return []byte(header + strings.Join(formatted, separator) + footer)
	}
}

const (
	jsonOrder = `{"id": %[1]d, "sku": %[2]q, "customer": %[3]q, "price": %[4]v, "quantity": %[5]d, "day": %[6]q}`
	xmlOrder  = "<order><id>%[1]d</id><sku>%[2]s</sku><customer>%[3]s</customer><price>%[4]v</price><quantity>%[5]d</quantity><day>%[6]s</day></order>"
)

var (
	jsonArray = text("[", jsonOrder, ", ", "]")
	jsonLines = text("", jsonOrder+"\n", "", "")
	xmlOrders = text("<orders>", xmlOrder, "", "</orders>")
	xmlLines  = text("", "<orders>"+xmlOrder+"</orders>\n", "", "")
	csvRows   = text("id,sku,customer,price,quantity,day\n", "%[1]d,%[2]s,%[3]s,%[4]v,%[5]d,%[6]s\n", "", "")
	fixedRows = text("", "%[2]s%-8[3]s%07[1]d\n", "", "")
	hl7Result = text("MSH|^~\\&|LAB|H|EHR|H|20260331083000||ORU^R01|1|P|2.5.1\rPID|||4711^^^H||Doe^Jane\r",
		"OBX|%[1]d|NM|%[2]s^Glucose^LN||%[4]v|mg/dL|70-99|N|||F\r", "", "")
)

func edifact(b *testing.B, records int) []byte {
	const header = "UNB+UNOC:3+A+B+260331:0830+1'UNH+1+ORDERS:D:96A:UN'BGM+220+PO-1'"
	return text(header, "LIN+%[1]d++%[2]s:SA'QTY+21:%[5]d'", "", fmt.Sprintf("UNS+S'UNT+%d+1'UNZ+1+1'", 2*records+4))(b, records)
}

func workbook(b *testing.B, records int) []byte {
	book := excelize.NewFile()
	sheet, err := book.NewStreamWriter("Sheet1")
	must(b, err)
	must(b, sheet.SetRow("A1", []any{"id", "sku", "customer", "price", "quantity", "day"}))
	for i := range records {
		must(b, sheet.SetRow(fmt.Sprint("A", i+2), order(i, records)))
	}
	must(b, sheet.Flush())
	file, err := book.WriteToBuffer()
	must(b, errors.Join(err, book.Close()))
	return file.Bytes()
}

var pgpKey = sync.OnceValues(func() (*openpgp.Entity, error) {
	return openpgp.NewEntity("shop", "", "", &packet.Config{Algorithm: packet.PubKeyAlgoEdDSA})
})

func encryptedRows(b *testing.B, records int) []byte {
	key, err := pgpKey()
	must(b, err)
	var file bytes.Buffer
	plain, err := openpgp.Encrypt(&file, []*openpgp.Entity{key}, nil, &openpgp.FileHints{IsBinary: true}, nil)
	must(b, err)
	_, err = plain.Write(csvRows(b, records))
	must(b, errors.Join(err, plain.Close()))
	return file.Bytes()
}

// decoder returns an output in a form in which the markers are visible.
type decoder func(output io.Reader) (io.Reader, error)

func gunzip(output io.Reader) (io.Reader, error) { return gzip.NewReader(output) }

func decrypt(output io.Reader) (io.Reader, error) {
	key, err := pgpKey()
	if err != nil {
		return nil, err
	}
	message, err := openpgp.ReadMessage(output, openpgp.EntityList{key}, nil, nil)
	if err != nil {
		return nil, err
	}
	return message.UnverifiedBody, nil
}

func cells(output io.Reader) (io.Reader, error) {
	book, err := excelize.OpenReader(output)
	if err != nil {
		return nil, err
	}
	rows, err := book.GetRows(book.GetSheetName(0))
	return strings.NewReader(fmt.Sprint(rows)), errors.Join(err, book.Close())
}

// supportFiles returns the schemas, the stylesheet and the keys of the jobs, by their names.
func supportFiles(b *testing.B) map[string]string {
	key, err := pgpKey()
	must(b, err)
	var private, public strings.Builder
	must(b, errors.Join(key.SerializePrivate(&private, nil), key.Serialize(&public)))
	return map[string]string{
		"private.pgp": private.String(), "public.pgp": public.String(),
		"order.avsc": `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}, {"name": "sku", "type": "string"},
			{"name": "customer", "type": "string"}, {"name": "price", "type": "double"}, {"name": "quantity", "type": "long"}, {"name": "day", "type": "string"}]}`,
		"orders.json": `{"type": "array", "items": {"required": ["id", "sku", "customer", "price", "quantity", "day"], "properties": {
			"sku": {"type": "string", "pattern": "^[A-Z]+-[0-9]+$"}, "price": {"type": "number", "minimum": 0}, "quantity": {"type": "integer"}}}}`,
		"orders.xsd": `<schema xmlns="http://www.w3.org/2001/XMLSchema"><element name="orders"><complexType><sequence>
			<element name="order" maxOccurs="unbounded"><complexType><sequence><element name="id" type="long"/><element name="sku" type="string"/>
			<element name="customer" type="string"/><element name="price" type="double"/><element name="quantity" type="long"/><element name="day" type="string"/>
			</sequence></complexType></element></sequence></complexType></element></schema>`,
		"orders.xsl": `<x:stylesheet version="1.0" xmlns:x="http://www.w3.org/1999/XSL/Transform"><x:template match="/"><lines>
			<x:for-each select="*/order"><line code="{sku}" count="{quantity + 1}"/></x:for-each></lines></x:template></x:stylesheet>`,
	}
}
