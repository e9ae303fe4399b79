// Job runs a job for the checks of compatibility, which build it with today's client and with the last release's.
//
//	job once|loop URL KEY JOURNAL
//
// Each run appends its scheduled time to JOURNAL. With "once", a yearly job lasts until the input ends, and the exit
// codes are those of "tenure once". With "loop", a job runs every second until the input ends.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"example.com/tenure"
)

// stillRunning is the exit code if another instance is running the job.
const stillRunning = 75

func main() {
	mode, url, key, journal := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	client, err := tenure.OpenURL(url)
	if err != nil {
		log.Fatal(err)
	}
	lock := client.Lock(key, tenure.Options{TTL: time.Hour})
	input, endInput := context.WithCancel(context.Background())
	go func() {
		io.Copy(io.Discard, os.Stdin)
		endInput()
	}()

	var outcome tenure.JobOutcome
	if mode == "loop" {
		err = lock.RunScheduled(input, tenure.Period{Every: time.Second}, 0, func(_ context.Context, run *tenure.JobRun) error {
			return record(journal, run)
		})
	} else {
		yearly := tenure.Period{Cron: "@yearly", Zone: "UTC"}
		outcome, err = lock.Once(context.Background(), yearly, 0, func(_ context.Context, run *tenure.JobRun) error {
			err := record(journal, run)
			<-input.Done()
			return err
		})
	}
	if err := errors.Join(err, client.Close()); err != nil {
		log.Fatal(err)
	}
	if outcome == tenure.JobRunning {
		os.Exit(stillRunning)
	}
}

func record(journal string, run *tenure.JobRun) error {
	file, err := os.OpenFile(journal, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, run.Scheduled.Unix())
	return errors.Join(err, file.Close())
}
