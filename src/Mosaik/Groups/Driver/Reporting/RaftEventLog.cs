using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Logs the events of a group's Raft core, and reports them to the metrics and to the detection of election storms.</summary>
internal sealed class RaftEventLog(GroupContext context)
{
    private PeerId? _lastLeader;

    public void Write(RaftEvent item, GroupStatus status, bool isSuspended)
    {
        var (logger, group) = (context.Logger, context.GroupId);
        if (isSuspended && item is RaftEvent.NoQuorum or RaftEvent.WaitsForData)
            return; // these events result from the suspension, which is already logged
        context.Statistics.OnEvent(item, status);
        switch (item)
        {
            case RaftEvent.ElectionStarted e:
                context.Metrics.RecordElection();
                GroupsLog.ElectionStarted(logger, group, e.Term);
                break;
            case RaftEvent.LeaderElected e:
                if (e.Leader != _lastLeader)
                    context.Metrics.RecordLeaderChange();
                _lastLeader = e.Leader;
                GroupsLog.LeaderElected(logger, group, e.Leader, e.Term);
                break;
            case RaftEvent.LeaderLost e:
                GroupsLog.LeaderLost(logger, group, e.Leader, e.Term);
                if (context.RequiresQuorum && !e.IsTransfer && context.NodeContext.Definitions.Pacing.OnLeaderLost(group))
                    GroupsLog.ElectionStorm(logger);
                break;
            case RaftEvent.LeaderIsSlow e:
                GroupsLog.LeaderIsSlow(logger, group, (long)e.WriteLatency.TotalMilliseconds, e.Successor);
                break;
            case RaftEvent.LinkIsCut e:
                if (context.NodeContext.LogLimiter.ShouldLog($"{nameof(GroupsLog.LinkIsCut)} {e.Peer}", out _)) // all groups share the link
                    GroupsLog.LinkIsCut(logger, group, context.LocalId, e.Peer, e.Witness);
                break;
            case RaftEvent.RivalLeader e:
                GroupsLog.RivalLeader(logger, group, e.Rival, e.Term);
                break;
            case RaftEvent.RefusedLeader e:
                GroupsLog.RefusedLeader(logger, group, e.Leader, e.Term, e.LeaderLastEntry, e.Committed);
                break;
            case RaftEvent.CatchUpStarted e:
                context.Metrics.RecordCatchUp();
                GroupsLog.CatchUpStarted(logger, group, e.Leader, e.LocalLastEntry, e.TargetEntry);
                break;
            case RaftEvent.Unloaded:
                GroupsLog.StateUnloaded(logger, group);
                break;
            case RaftEvent.VerdictChanged { Verdict.Differing: [] } e:
                GroupsLog.StatesAgree(logger, group, e.Verdict.Index);
                break;
            case RaftEvent.VerdictChanged e:
                GroupsLog.StatesDiffer(logger, group, e.Verdict.DescribeDifference(static peers => string.Join(", ", peers.Select(static peer => $"{peer:N}"))));
                break;
            case RaftEvent.CatchUpCompleted e:
                GroupsLog.CatchUpCompleted(logger, group, e.Leader, e.LocalLastEntry);
                break;
            case RaftEvent.TooManyVoters e:
                GroupsLog.TooManyVoters(logger, group, e.Count, e.Limit);
                break;
            case RaftEvent.NoQuorum e:
                var level = ChooseNoQuorumLevel();
                GroupsLog.NoQuorum(logger, level, group, e.PresentCount, e.QuorumSize);
                break;
            case RaftEvent.WaitsForData:
                GroupsLog.WaitsForData(logger, context.NodeContext.WaitingLogLevel, group);
                break;
            case RaftEvent.WaitsForKnownPeers e:
                GroupsLog.WaitsForKnownPeers(logger, group, context.Options.RejoinTimeout, e.MissingPeers.Select(static p => p.ToString("N", null)));
                break;
            case RaftEvent.SealChanged e:
                var state = e.IsSealed ? "sealed for a migration, and rejects writes" : "unsealed, and accepts writes again";
                GroupsLog.SealChanged(logger, group, state, e.Index);
                break;
            case RaftEvent.LevelActivated e:
                GroupsLog.LevelActivated(logger, group, e.Level, e.Index);
                break;
            case RaftEvent.Resized e:
                GroupsLog.VoterCountChanged(logger, group, e.TargetSize, e.Index);
                break;
            case RaftEvent.VoterAdded e:
                GroupsLog.VoterAdded(logger, group, e.Member, e.Index, e.VoterCount);
                break;
            case RaftEvent.VoterRemoved e:
                GroupsLog.VoterRemoved(logger, group, e.Member, e.Reason?.ToString() ?? "decided by the leader", e.Index, e.VoterCount);
                break;
        }
    }

    private LogLevel ChooseNoQuorumLevel()
    {
        // Before the first leader, the group may just be waiting for the other replicas to start.
        var node = context.NodeContext;
        var level = _lastLeader is null ? node.WaitingLogLevel : LogLevel.Warning;

        // All groups lose their quorum together, so a node with many groups reports only one of them per second and level.
        var hasManyGroups = node.Definitions.Count > DefinitionRegistry.MaxUnbatchedGroups;
        return hasManyGroups && !node.LogLimiter.ShouldLog($"{nameof(GroupsLog.NoQuorum)} {level}", out _) ? LogLevel.Debug : level;
    }
}
