package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"example.com/tenure"
)

// The loop of a yearly job with one retry, whose runs last until an order ends them.
type yearlyJob struct {
	begun  atomic.Int32
	mayEnd chan struct{}
}

// Longer than a year, so that the loop catches up on the latest scheduled time.
const catchUp = 400 * 24 * time.Hour

func startJob(lock *tenure.Lock) *yearlyJob {
	job := &yearlyJob{mayEnd: make(chan struct{})}
	period := tenure.Period{Cron: "@yearly", Zone: "UTC", Retries: 1}
	go func() {
		err := lock.RunScheduled(context.Background(), period, catchUp, job.work)
		if !errors.Is(err, tenure.ErrClosed) {
			must(err)
		}
	}()
	return job
}

func (j *yearlyJob) work(context.Context, *tenure.JobRun) error {
	j.begun.Add(1)
	<-j.mayEnd
	return nil
}

func (j *yearlyJob) runs() string {
	return fmt.Sprint("runs ", j.begun.Load())
}
