package monitoring

// promtool runs the queries of the dashboard and of the alerts on what a client and the command have emitted.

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

	"example.com/tenure"
)

const (
	dashboardFile = root + "examples/monitoring/grafana.json"
	alertsFile    = root + "examples/monitoring/alerts.yml"
)

// troubles has the class of locks that each alert must name, and no other.
var troubles = map[string]string{
	"TenureLeaseLost":       "lost",
	"TenureRenewalsFail":    "outage",
	"TenureLockUnavailable": "outage",
	"TenureLockOverloaded":  "sale",
	"TenureSlowAcquisition": "slow_wait",
	"TenureLongHold":        "slow_hold",
}

// clientSamples causes each trouble once, beside a calm lock.
func clientSamples(t *testing.T) samples {
	s := newShop(t)
	s.sell("calm", 0)
	s.sell("calm", 1)
	s.sell("sale", 3)
	s.sell("slow_wait", 0)
	s.sell("slow_hold", 0)

	guard := s.hold("lost")
	s.server.Del("lost")
	expect(t, guard.Release(t.Context()), tenure.ErrLost)

	guard = s.hold("outage")
	s.server.SetError("LOADING Redis is loading the dataset in memory")
	expect(t, guard.Extend(t.Context(), time.Minute), tenure.ErrUnavailable)
	_, err := s.lock("outage").TryAcquire(t.Context())
	expect(t, err, tenure.ErrUnavailable)
	s.server.SetError("")
	expect(t, guard.Release(t.Context()), nil)

	found := parse(t, s.scrape())
	// No test waits for minutes, so these two durations are moved into the last bucket.
	slow := regexp.MustCompile(`^tenure_(wait_seconds_bucket{class="slow_wait"|hold_seconds_bucket{class="slow_hold"),le="\d`)
	for series := range found {
		if slow.MatchString(series) {
			found[series] = 0
		}
	}
	return found
}

// commandSamples scrapes `tenure dashboard` after a job has failed.
func commandSamples(t *testing.T) samples {
	environment := []string{"TENURE_SERVERS=redis://" + os.Getenv("TENURE_TEST_ADDR"), "TENURE_PREFIX=" + rand.Text() + ":"}
	commandFile := os.Getenv("TENURE_COMMAND")
	job := exec.Command(commandFile, "once", "--every", "1d", "report", "/bin/false")
	job.Env = environment
	if output, err := job.CombinedOutput(); job.ProcessState.ExitCode() != 1 {
		t.Fatalf("%v: %s; `cargo xtask go` installs the command and starts a server", err, output)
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

// timeline gives each series a value for each of 45 minutes.
func timeline(all samples, valueAt func(sample float64, minute int) string) (input []object) {
	for series, sample := range all {
		var values []string
		for minute := range 45 {
			values = append(values, valueAt(sample, minute))
		}
		input = append(input, object{"series": series, "values": strings.Join(values, " ")})
	}
	return input
}

// rush repeats what was counted a hundred times a minute, for the second quarter of an hour.
func rush(sample float64, minute int) string {
	return fmt.Sprint(sample * 100 * float64(min(max(minute-14, 0), 15)))
}

func steady(sample float64, _ int) string { return fmt.Sprint(sample) }

// once has no series before its first event, as in Rust. That event is in the 28th minute.
func once(sample float64, minute int) string {
	if sample == 0 || minute < 28 {
		return "_"
	}
	return fmt.Sprint(sample)
}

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
	rules, err := filepath.Abs(alertsFile)
	expect(t, err, nil)
	test := object{"interval": "1m", "input_series": input, "promql_expr_test": cases}
	text, err := json.Marshal(object{"rule_files": []string{rules}, "tests": []object{test}})
	expect(t, err, nil)
	path := filepath.Join(t.TempDir(), "tests.yml")
	expect(t, os.WriteFile(path, text, 0o600), nil)
	promtool(t, "", "test", "rules", path)
}

var (
	selectors = regexp.MustCompile(`(tenure_\w+)(?:{([^}]*)})?`)
	matchers  = regexp.MustCompile(`(\w+)(=~|!=|=)("[^"]*")`)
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
			parts = append(parts, label+"=")
		}
		for _, matcher := range matchers.FindAllStringSubmatch(selector[2], -1) {
			if matcher[2] == "=~" {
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

func TestEachAlertFiresForItsClassAndResolves(t *testing.T) {
	emitted := clientSamples(t)
	var firing []string
	for _, rule := range strings.Split(read(t, alertsFile), "- alert: ")[1:] {
		name, rest, _ := strings.Cut(rule, "\n")
		checkNames(t, emitted, rest)
		firing = append(firing, fmt.Sprintf("{alertname=%q, class=%q}", name, troubles[name]))
		for _, manual := range manuals {
			if !strings.Contains(read(t, manual), "| `"+name+"` |") {
				t.Errorf("%s does not list %s", manual, name)
			}
		}
	}
	if len(firing) != len(troubles) {
		t.Errorf("the rules are %v, want %v", firing, troubles)
	}
	const alerts = `count by (alertname, class) (ALERTS{alertstate="firing"})`
	evaluate(t, timeline(emitted, rush), yields(alerts, 14), yields(alerts, 29, firing...), yields(alerts, 44))

	const firstLoss = `{alertname="TenureLeaseLost", class="lost"}`
	evaluate(t, timeline(emitted, once), yields(alerts, 27), yields(alerts, 29, firstLoss), yields(alerts, 44))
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
	input := timeline(emitted, rush)
	gauges := commandSamples(t)
	input = append(input, timeline(gauges, steady)...)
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
		"Share of calls refused":       "sale",
		"Calls refused as unavailable": "outage",
		"Wait, 99th percentile":        "slow_wait",
		"Hold, 99th percentile":        "slow_hold",
		"Lost leases":                  "lost",
		"Failed renewals":              "outage",
	} {
		highest := "group by (class) (topk(1, (" + queries[title] + ") > 0))"
		cases = append(cases, yields(highest, 29, fmt.Sprintf("{class=%q}", class)))
	}
	evaluate(t, input, cases...)
}
