package apitest

import (
	"context"

	"holt/httpapi/wire"
)

// NoActivity is the httpapi.Activity of a cluster in which nothing has happened.
type NoActivity struct{}

// Timeline returns no entries.
func (NoActivity) Timeline(context.Context, bool) *wire.Timeline {
	return &wire.Timeline{Entries: []wire.TimelineEntry{}, Silent: []string{}}
}

// Samples returns no members.
func (NoActivity) Samples(context.Context) *wire.Samples {
	return &wire.Samples{IntervalMs: 5000, Members: []wire.MemberSamples{}, Silent: []string{}}
}
