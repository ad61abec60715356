// S2 streams: a simple encoder, and a decoder.

package main

import (
	"encoding/binary"
	"hash/crc32"
	"io"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func s2Chunk(raw []byte) []byte {
	sum := crc32.Checksum(raw, castagnoli)
	out := binary.LittleEndian.AppendUint32(make([]byte, 4, len(raw)/2+32), (sum>>15|sum<<17)+0xa282ead8)
	out = binary.AppendUvarint(out, uint64(len(raw)))
	literal := func(text []byte) {
		if len(text) > 60 {
			out = append(binary.LittleEndian.AppendUint16(append(out, 61<<2), uint16(len(text)-1)), text...)
		} else if len(text) > 0 {
			out = append(append(out, byte(len(text)-1)<<2), text...)
		}
	}
	var seen [1024]uint16
	done := 0
	for at := 1; at+4 <= len(raw); at++ {
		slot := &seen[binary.LittleEndian.Uint32(raw[at:])*2654435761>>22]
		from, length := int(*slot), 0
		for *slot = uint16(at); length < 64 && at+length < len(raw) && raw[from+length] == raw[at+length]; length++ {
		}
		if length >= 4 {
			literal(raw[done:at])
			out = binary.LittleEndian.AppendUint16(append(out, byte(length-1)<<2|2), uint16(at-from))
			done = at + length
			at = done - 1
		}
	}
	literal(raw[done:])
	if len(out) >= len(raw)+8 {
		out = append(out[:8], raw...)
		out[0] = 1
	}
	out[1], out[2], out[3] = byte(len(out)-4), byte((len(out)-4)>>8), byte((len(out)-4)>>16)
	return out
}

type s2Reader struct {
	from io.Reader
	rest []byte
}

func little(b []byte) (n int) {
	for i, v := range b {
		n |= int(v) << (8 * i)
	}
	return
}

func (r *s2Reader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		var head [4]byte
		if _, err := io.ReadFull(r.from, head[:]); err != nil {
			return 0, err
		}
		body := make([]byte, little(head[1:]))
		if _, err := io.ReadFull(r.from, body); err != nil {
			return 0, err
		}
		if head[0] == 1 {
			r.rest = body[4:]
		} else if head[0] == 0 {
			r.rest = s2Block(body[4:])
		}
	}
	n := copy(p, r.rest)
	if r.rest = r.rest[n:]; len(r.rest) == 0 {
		r.rest = nil
	}
	return n, nil
}

func s2Block(in []byte) []byte {
	size, skip := binary.Uvarint(in)
	out, offset := make([]byte, 0, size), 0
	take := func(n int) (b []byte) { b, in = in[:n], in[n:]; return }
	for take(skip); len(in) > 0; {
		tag := int(take(1)[0])
		length := tag>>2 + 1
		switch tag & 3 {
		case 0:
			if length > 60 {
				length = little(take(length-60)) + 1
			}
			out = append(out, take(length)...)
			continue
		case 1:
			length = tag >> 2 & 7
			if given := tag>>5<<8 | little(take(1)); given > 0 {
				offset = given
			} else if length > 4 { // The last offset again, with a long length.
				length = little(take(length-4)) + []int{4, 256, 65536}[length-5]
			}
			length += 4
		default:
			offset = little(take(2 * (tag&3 - 1)))
		}
		for range length {
			out = append(out, out[len(out)-offset])
		}
	}
	return out
}
