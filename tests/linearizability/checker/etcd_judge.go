package main

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
	"go.etcd.io/etcd/tests/v3/robustness/model"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.uber.org/zap"
)

// What all watches together have seen of one revision.
type observedRevision struct {
	events  map[model.Event]bool
	firstAt int64 // No request that was sent later can be its cause.
}

func observeRevisions(history etcdHistory) map[int64]*observedRevision {
	revisions := map[int64]*observedRevision{}
	for _, each := range history.Clients {
		for _, watch := range each.Watches {
			for _, response := range watch.Responses {
				for _, event := range response.Events {
					if revisions[event.Revision] == nil {
						revisions[event.Revision] = &observedRevision{map[model.Event]bool{}, int64(response.Time)}
					}
					observed := revisions[event.Revision]
					observed.events[event.Event] = true
					observed.firstAt = min(observed.firstAt, int64(response.Time))
				}
			}
		}
	}
	return revisions
}

func eventsBetween(before, after model.EtcdState) map[model.Event]bool {
	events := map[model.Event]bool{}
	for i, key := range after.Keys {
		if now := after.KeyValues[i]; now != nil && now.ModRevision == after.Revision {
			events[model.Event{Type: model.PutOperation, Key: key, Value: now.Value}] = true
		} else if now == nil && before.KeyValues[i] != nil {
			events[model.Event{Type: model.DeleteOperation, Key: key}] = true
		}
	}
	return events
}

// The validators of watches and of reads at old revisions compare with a replay of the applied requests, which etcd
// takes from its write-ahead log. This derives them from the history alone, so that nothing here trusts the server:
// each revision belongs to the write that was acknowledged with it, or else to one with an unknown outcome that causes
// exactly the events that were seen.
func orderOfWrites(history etcdHistory) ([]model.EtcdRequest, error) {
	var requests, grants, doubtfulCompactions []model.EtcdRequest
	var doubtful []etcdOperation
	acknowledged := map[int64][]etcdOperation{}
	last := int64(1)
	for _, each := range history.Clients {
		for _, op := range each.Operations {
			requests = append(requests, op.Request)
			hasOutcome := op.Response.Error == ""
			if op.Request.Type == model.LeaseGrant {
				grants = append(grants, op.Request) // A grant has no revision, and precedes every use of its lease.
			} else if op.Request.Type == model.Compact && !hasOutcome {
				doubtfulCompactions = append(doubtfulCompactions, op.Request) // The validators drop any other.
			} else if op.Request.Type == model.Compact || op.Request.IsRead() {
				continue
			} else if hasOutcome {
				acknowledged[op.Response.Revision] = append(acknowledged[op.Response.Revision], op)
				last = max(last, op.Response.Revision)
			} else {
				doubtful = append(doubtful, op)
			}
		}
	}
	// Of two deletes of one key, the later one is the likelier cause.
	slices.SortFunc(doubtful, func(a, b etcdOperation) int { return cmp.Compare(b.Call, a.Call) })

	state, err := model.NewReplay(requests).StateForRevision(1) // Empty, with a place for every key.
	if err != nil {
		return nil, err
	}
	for _, grant := range grants {
		state, _ = state.Step(grant)
	}
	order, observed := grants, observeRevisions(history)
	for revision := int64(2); revision <= last; revision++ {
		var cause model.EtcdRequest
		if i := slices.IndexFunc(acknowledged[revision], func(op etcdOperation) bool {
			// Writes that changed nothing have the revision of the one before them.
			next, response := state.Step(op.Request)
			isSeen := observed[revision] != nil && maps.Equal(eventsBetween(state, next), observed[revision].events)
			return next.Revision == revision && model.Match(response, op.Response) &&
				(isSeen || op.Request.Type != model.LeaseRevoke)
		}); i >= 0 {
			cause = acknowledged[revision][i].Request
		} else if i := slices.IndexFunc(doubtful, func(op etcdOperation) bool {
			next, _ := state.Step(op.Request)
			return next.Revision == revision && observed[revision] != nil && op.Call < observed[revision].firstAt &&
				maps.Equal(eventsBetween(state, next), observed[revision].events)
		}); i >= 0 {
			cause = doubtful[i].Request
			doubtful = slices.Delete(doubtful, i, i+1)
		} else {
			return nil, fmt.Errorf("no request explains revision %d", revision)
		}
		state, _ = state.Step(cause)
		order = append(order, cause)
	}
	return append(order, doubtfulCompactions...), nil
}

func judgeEtcd(history etcdHistory, timeout time.Duration) verdict {
	counts := map[string]int{}
	reports := make([]report.ClientReport, len(history.Clients))
	for i, each := range history.Clients {
		reports[i] = report.ClientReport{ClientID: i, Watch: each.Watches}
		for _, op := range each.Operations {
			reports[i].KeyValue = append(reports[i].KeyValue, porcupine.Operation{
				ClientId: op.Stream, Call: op.Call, Return: op.Return, Input: op.Request, Output: op.Response})
			if op.Response.Error == "" {
				counts["completed"]++
			} else if !op.Request.IsRead() {
				counts["unknown"]++
			}
		}
		counts["watches"] += len(each.Watches)
		counts["events"] += reports[i].WatchEventCount()
	}
	// Without the order, only linearizability is validated. That can still reject the history.
	order, orderProblem := orderOfWrites(history)
	config := validate.Config{ExpectRevisionUnique: etcdLoads[history.Load].ExpectUniqueRevision()}
	result := validate.ValidateAndReturnVisualize(zap.NewNop(), config, reports, order, timeout)
	statuses := []validate.ResultStatus{result.Linearization.Status, result.Watch.Status, result.Serializable.Status}
	switch {
	case slices.Contains(statuses, validate.Failure):
		return verdict{rejected, result.Error().Error(), counts}
	case result.Error() != nil:
		return verdict{undecided, result.Error().Error(), counts}
	case orderProblem != nil:
		return verdict{undecided, orderProblem.Error(), counts}
	case slices.Contains(statuses, validate.Unknown):
		return verdict{undecided, "a validator was skipped", counts}
	}
	return verdict{accepted, "", counts}
}
