using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks the events that the core reports for logging.
internal sealed partial class RaftOracle
{
    private static readonly TimeSpan WarningInterval = TimeSpan.FromSeconds(30);

    private void CheckEvents(NodeView view, in ClusterInput input, int inputs)
    {
        var node = view.Node;
        var core = node.Core;
        RaftEvent[] reported = [.. node.Events.Skip(view.Events)];
        if (core.Leader is { } leader && core.Leader != view.Leader)
            Require(reported.Contains(new RaftEvent.LeaderElected(leader, core.Term)), "EVENT", view, "has a leader and does not report it");
        if (view.Leader is not null && core.Leader is null)
            Require(reported.OfType<RaftEvent.LeaderLost>().Any(), "EVENT", view, "has lost its leader and does not report it");
        if (core.Role == RaftRole.Candidate && core.Term > view.Term)
            Require(reported.Contains(new RaftEvent.ElectionStarted(core.Term)), "EVENT", view, "campaigns and does not report it");
        if (core.IsCatchingUp && !view.IsCatchingUp)
            Require(reported.OfType<RaftEvent.CatchUpStarted>().Any(), "EVENT", view, "catches up and does not report it");
        var isServed = inputs == 1 && input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.StateSync;
        if (isServed && view.IsCatchingUp && core.IsOnline)
            Require(reported.OfType<RaftEvent.CatchUpCompleted>().Any(), "EVENT", view, "has caught up and does not report it");
        Require(core.Role == RaftRole.Leader || view.Role == RaftRole.Leader || !reported.OfType<RaftEvent.VoterRemoved>().Any(e => e.Reason is not null),
            "EVENT", view, "does not lead and knows why a voter is removed");
        foreach ((var index, var entry) in view.ConfigEntries)
        {
            if (index <= view.Committed.Index.Value || index > core.Committed.Index.Value)
                continue;
            if (entry.Change == ConfigChangeKind.Bootstrap)
            {
                Require(entry.VoterSet.Members.All(m => reported.Contains(new RaftEvent.VoterAdded(m, new LogIndex(index), entry.VoterSet.Count))),
                    "EVENT", view, "does not report who founds the group");
                continue;
            }

            var isReported = entry.Change == ConfigChangeKind.Add
                ? reported.Contains(new RaftEvent.VoterAdded(entry.Subject, new LogIndex(index), entry.VoterSet.Count))
                : reported.OfType<RaftEvent.VoterRemoved>().Any(e => e.Member == entry.Subject && e.Index.Value == index);
            Require(isReported, "EVENT", view, $"does not report that {entry.Subject} was {entry.Change}ed at {index}");
            if (entry.Change == ConfigChangeKind.Remove && core.Role == RaftRole.Leader && view.Removals.TryGetValue((index, core.Term), out var reason))
                Require(reported.OfType<RaftEvent.VoterRemoved>().Any(e => e.Index.Value == index && e.Reason == reason), "EVENT", view,
                    $"does not report that {entry.Subject} was removed as {reason}");
        }

        if (isMajority)
            CheckWarnings(view, input, reported);
        else if (inputs == 1)
            CheckRefusals(view, input, reported);
    }

    // A node must report a leader that it rejects, and a rival leader of its term.
    private void CheckRefusals(NodeView view, in ClusterInput input, RaftEvent[] reported)
    {
        if (input.Kind != InputKind.Message || (RaftMessageKind)input.Message![0] != RaftMessageKind.AppendEntries
            || !AppendEntries.TryRead(input.Message, view.IsExtended(input.From!), out var entries) || entries.Term < view.Term)
            return;
        var isRefused = !view.Follows(input.From!, entries.Term) && MustRefuse(view, entries);
        Require(reported.OfType<RaftEvent.RefusedLeader>().Any() == isRefused, "EVENT", view, $"refuses {input.From!.Name} and does not report it");
        var isRival = !isRefused && view.Term == entries.Term && view.HasOtherLeader(input.From);
        Require(reported.OfType<RaftEvent.RivalLeader>().Any() == isRival, "EVENT", view, $"sees that {input.From.Name} is a rival and does not report it");
    }

    // A lost quorum and too many voters must be reported every 30 s while the condition lasts.
    private void CheckWarnings(NodeView view, in ClusterInput input, RaftEvent[] reported)
    {
        var node = view.Node;
        var isDue = input.Kind == InputKind.Timer && view.Role != RaftRole.Leader && node.Now >= view.ElectionDeadline;
        RaftEvent? noQuorum = null;
        if (isDue && view.VoterSetAt(ulong.MaxValue) is { } config)
        {
            var present = config.VoterSet.Members.Count(view.IsPresent);
            if (present < QuorumOf(config.VoterSet) && node.Now >= view.ReportedTooFewAt + WarningInterval)
                noQuorum = new RaftEvent.NoQuorum(present, QuorumOf(config.VoterSet));
        }

        Require(reported.OfType<RaftEvent.NoQuorum>().SequenceEqual(noQuorum is RaftEvent.NoQuorum no ? [no] : []), "EVENT", view,
            $"has {noQuorum?.ToString() ?? "a quorum"} and does not report just that");
        if (noQuorum is not null)
            view.ReportedTooFewAt = node.Now;

        var voters = ConnectedVoters(view) - (node.Settings.IsVoter ? 0 : 1);
        var isBootstrapping = isDue && MayCampaign(view) && view.Log.Count == 0;
        if (isBootstrapping && !view.HasCampaigned && node.Age < LatestFirstElection(node))
        {
            if (reported.OfType<RaftEvent.TooManyVoters>().Any())
                view.ReportedTooManyAt = node.Now;
            return;
        }

        var limit = MaxBootstrapVoters(view);
        var hasTooMany = isBootstrapping && voters > limit && node.Now >= view.ReportedTooManyAt + WarningInterval;
        Require(reported.OfType<RaftEvent.TooManyVoters>().SequenceEqual(hasTooMany ? [new(voters, limit)] : []), "EVENT", view,
            $"has {voters} voters around it, {limit} may be, and does not report just that");
        if (hasTooMany)
            view.ReportedTooManyAt = node.Now;
    }

    private static TimeSpan LatestFirstElection(ClusterNode node) => (node.Settings.BootstrapDelay + node.Settings.ElectionTimeout
        + node.Settings.ElectionTimeoutJitter) * (node.Machine.Preference.Factor * NonVoterFactor);
}
