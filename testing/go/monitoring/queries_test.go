package monitoring

// promtool runs the queries of the dashboard on what a client and the command have emitted.

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

const dashboardFile = root + "examples/monitoring/grafana.json"

// clientSamples causes each trouble once, beside a calm lock.
func clientSamples(t *testing.T) samples {
	s := newShop(t)
	s.sell("calm", 0)
	s.sell("calm", 1)
	s.sell("sale", 3)
	s.sell("slow_wait", 0)
	s.sell("slow_hold", 0)
	s.lose("lost")
	s.failRenewal("outage")
	s.failCall("outage")
	s.hold("transfer")
	s.refuseSet("transfer")

	found := parse(t, s.scrape())
	found.prolong("wait", "slow_wait", 70)
	found.prolong("hold", "slow_hold", 70)
	return found
}

// commandSamples scrapes `tenure dashboard` after a job has failed.
func commandSamples(t *testing.T) samples {
	environment := []string{"TENURE_SERVERS=redis://" + os.Getenv("TENURE_TEST_ADDR"), "TENURE_PREFIX=" + rand.Text() + ":"}
	commandFile := os.Getenv("TENURE_COMMAND")
	job := exec.Command(commandFile, "once", "--every", "1d", "report", "/bin/false")
	job.Env = environment
	if output, err := job.CombinedOutput(); job.ProcessState.ExitCode() != 1 {
		t.Fatalf("%v: %s; `cargo xtask integration:go` installs the command and starts a server", err, output)
	}
	dashboard := exec.CommandContext(t.Context(), commandFile, "dashboard", "--listen", "127.0.0.1:0")
	dashboard.Env = environment
	output, err := dashboard.StdoutPipe()
	expect(t, err, nil)
	expect(t, dashboard.Start(), nil)
	// The end of the test's context kills it.
	t.Cleanup(func() { _ = dashboard.Wait() })
	url, err := bufio.NewReader(output).ReadString('\n')
	expect(t, err, nil)

	for deadline := time.Now().Add(time.Minute); ; time.Sleep(25 * time.Millisecond) {
		response, err := http.Get(strings.TrimSpace(url) + "metrics")
		expect(t, err, nil)
		scraped, err := io.ReadAll(response.Body)
		expect(t, err, nil)
		expect(t, response.Body.Close(), nil)
		found := parse(t, string(scraped))
		if found["tenure_dashboard_up"] == 1 && found["tenure_failed_jobs"] == 1 && found["tenure_voting_servers"] == 1 {
			return found
		}
		if time.Now().After(deadline) {
			t.Fatalf("the dashboard has not found the job and the server:\n%s", scraped)
		}
	}
}

type object = map[string]any

// timeline gives each series a value for each minute.
func timeline(all samples, valueAt func(series string, minute int) string) (input []object) {
	for series := range all {
		var values []string
		for minute := range lastMinute + 1 {
			values = append(values, valueAt(series, minute))
		}
		input = append(input, object{"series": series, "values": strings.Join(values, " ")})
	}
	return input
}

const lastMinute = 130

// yields expects a query to have exactly these series in this minute.
func yields(query string, minute int, labels ...string) object {
	wanted := []object{}
	for _, series := range labels {
		wanted = append(wanted, object{"labels": series, "value": 1})
	}
	return object{"expr": query, "eval_time": fmt.Sprint(minute, "m"), "exp_samples": wanted}
}

func evaluate(t *testing.T, input []object, cases ...object) {
	t.Helper()
	evaluateEvery(t, "1m", input, cases...)
}

func evaluateEvery(t *testing.T, interval string, input []object, cases ...object) {
	t.Helper()
	rules, err := filepath.Abs(alertsFile)
	expect(t, err, nil)
	test := object{"interval": interval, "input_series": input, "promql_expr_test": cases}
	text, err := json.Marshal(object{"rule_files": []string{rules}, "tests": []object{test}})
	expect(t, err, nil)
	path := filepath.Join(t.TempDir(), "tests.yml")
	expect(t, os.WriteFile(path, text, 0o600), nil)
	promtool(t, "", "test", "rules", path)
}

var (
	selectors = regexp.MustCompile(`(tenure_\w+)(?:{([^}]*)})?`)
	matchers  = regexp.MustCompile(`(\w+)(=~|!~|!=|=)("[^"]*")`)
	// labelUses finds the labels of groupings, legends and annotations.
	labelUses = regexp.MustCompile(`by \(([^)]*)\)|{{(\w+)}}|\$labels\.(\w+)|label_values\(\w+, (\w+)\)`)
)

// checkNames also finds a wrong name in a part of a query that another part would hide.
func checkNames(t *testing.T, emitted samples, query string) {
	t.Helper()
	var labels []string
	for _, use := range labelUses.FindAllStringSubmatch(query, -1) {
		labels = append(labels, strings.Split(strings.Join(use[1:], ""), ", ")...)
	}
	found := selectors.FindAllStringSubmatch(query, -1)
	if len(found) == 0 {
		t.Errorf("%s names no metric", query)
	}
	for _, selector := range found {
		var parts []string
		for _, label := range labels {
			// A query also reads metrics that lack these.
			isOfOthers := label == "le" && !strings.HasSuffix(selector[1], "_bucket") ||
				label == "reason" && selector[1] != "tenure_refused_total"
			if !isOfOthers {
				parts = append(parts, label+"=")
			}
		}
		for _, matcher := range matchers.FindAllStringSubmatch(selector[2], -1) {
			if matcher[2] == "=~" || matcher[2] == "!~" {
				parts = append(parts, matcher[1]+"=")
			} else {
				parts = append(parts, matcher[1]+"="+matcher[3])
			}
		}
		fits := func(series string) bool {
			name, itsLabels, _ := strings.Cut(series, "{")
			isMissing := func(part string) bool { return !strings.Contains(","+itsLabels, ","+part) }
			return name == selector[1] && !slices.ContainsFunc(parts, isMissing)
		}
		if !slices.ContainsFunc(slices.Collect(maps.Keys(emitted)), fits) {
			t.Errorf("nothing emits %s with %v, in %s", selector[1], parts, query)
		}
	}
}

func TestEachQueryOfTheDashboardHasData(t *testing.T) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct {
			Title, Type string
			Targets     []struct{ Expr, LegendFormat string }
		}
	}
	expect(t, json.Unmarshal([]byte(read(t, dashboardFile)), &dashboard), nil)
	emitted := clientSamples(t)
	input := timeline(emitted, func(series string, minute int) string { return fmt.Sprint(emitted[series] * float64(minute)) })
	// A process in Python has the same holds, and spells a bound such as 60 as 60.0.
	python := samples{}
	for series, sample := range emitted {
		if strings.HasPrefix(series, "tenure_hold_seconds") {
			series = regexp.MustCompile(`le="(\d+)"`).ReplaceAllString(series, `le="$1.0"`)
			python[strings.Replace(series, "{", `{instance="python",`, 1)] = sample
		}
	}
	input = append(input, timeline(python, func(series string, minute int) string { return fmt.Sprint(python[series] * float64(minute)) })...)
	gauges := commandSamples(t)
	input = append(input, timeline(gauges, func(series string, _ int) string { return fmt.Sprint(gauges[series]) })...)
	maps.Copy(emitted, gauges)

	for _, variable := range dashboard.Templating.List {
		if variable.Type == "query" {
			checkNames(t, emitted, variable.Query)
		}
	}
	variables := strings.NewReplacer("$__rate_interval", "4m", "$class", ".*")
	var cases []object
	queries := map[string]string{}
	for _, panel := range dashboard.Panels {
		if len(panel.Targets) == 0 && panel.Type != "row" {
			t.Errorf("%q has no query", panel.Title)
		}
		for _, target := range panel.Targets {
			checkNames(t, emitted, target.Expr+" "+target.LegendFormat)
			queries[panel.Title] = variables.Replace(target.Expr)
			// The comparison drops NaN.
			cases = append(cases, yields("group(("+queries[panel.Title]+") >= 0)", 29, "{}"))
		}
	}
	for title, class := range map[string]string{
		"Calls refused as busy":        "sale",
		"Calls refused as unavailable": "outage",
		"Wait, mean":                   "slow_wait",
		"Hold, mean":                   "slow_hold",
		"Lost leases":                  "lost",
		"Failed renewals":              "outage",
	} {
		highest := "group by (class) (topk(1, (" + queries[title] + ") > 0))"
		cases = append(cases, yields(highest, 29, fmt.Sprintf("{class=%q}", class)))
	}
	for title, class := range map[string]string{"Wait, mean": "slow_wait", "Hold, mean": "slow_hold"} {
		cases = append(cases, yields("group by (class) (round("+queries[title]+") == 70)", 29, fmt.Sprintf("{class=%q}", class)))
	}
	// One call was granted and one set refused, although that has acquired its first key.
	share := strings.ReplaceAll(queries["Share of calls refused"], ".*", "transfer")
	cases = append(cases, yields("group(round(100 * ("+share+")) == 50)", 29, "{}"))
	above := `group by (le) ((` + queries["Long holds"] + `) > 0)`
	cases = append(cases, yields(above, 29, `{le="0.1"}`, `{le="1"}`, `{le="10"}`, `{le="60"}`))
	evaluate(t, input, cases...)
}

// Grafana's $__rate_interval is a minute by default, and a rate needs two samples within it.
func TestThePrintedScrapeIntervalGivesGrafanaARate(t *testing.T) {
	for _, manual := range manuals("monitoring.md") {
		interval := regexp.MustCompile(`global:\n  scrape_interval: (\w+)`).FindStringSubmatch(read(t, manual))
		if interval == nil {
			t.Fatalf("%s leaves the scrape interval at a minute", manual)
		}
		input := []object{{"series": "tenure_granted_total", "values": "0+1x100"}}
		// The offset puts the query between two scrapes.
		evaluateEvery(t, interval[1], input, yields("group(rate(tenure_granted_total[1m] offset 1s))", 5, "{}"))
	}
}
