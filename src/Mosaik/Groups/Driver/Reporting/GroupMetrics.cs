using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Diagnostics.Prometheus;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>The <c>mosaik.groups.*</c> metrics of one group.</summary>
/// <remarks>The Guarded instruments ignore exceptions from metric listeners. Labels contain ids in their short format, "S".</remarks>
internal sealed class GroupMetrics(Meter meter, NetworkId network, GroupId group)
{
    private readonly GuardedCounter _activeGroups = meter.CreateUpDownCounter<long>(
        "mosaik.groups.active", null, "Number of groups that this node has joined.");
    private readonly GuardedCounter _elections = meter.CreateCounter<long>("mosaik.groups.raft.elections", null, "Elections started by this node.");
    private readonly GuardedCounter _leaderChanges = meter.CreateCounter<long>(
        "mosaik.groups.raft.leader.changes", null, "Number of leader changes.");
    private readonly GuardedCounter _rollbacks = meter.CreateCounter<long>("mosaik.groups.raft.rollbacks", null, "Rollbacks of committed log entries.");
    private readonly GuardedCounter _catchUps = meter.CreateCounter<long>(
        "mosaik.groups.raft.catchups", null, "Times this member fell behind and had to catch up.");
    private readonly GuardedCounter _traceRecordsDropped = meter.CreateCounter<long>(
        "mosaik.groups.traces.dropped", null, "Trace context records dropped because a buffer was full or they "
        + "arrived too late.");
    private readonly GuardedGauge _commitIndex = meter.CreateGauge<long>(
        "mosaik.groups.raft.committed", null, "Highest log index committed and applied on this node.");
    private readonly GuardedGauge _lag = meter.CreateGauge<long>(
        "mosaik.groups.raft.lag", "s", "Time by which this follower trails the entries that its leader has committed. 0 on a leader or an offline member.");
    private readonly GuardedGauge _voters = meter.CreateGauge<long>(
        "mosaik.groups.raft.voters", null, "Number of voting members, reported by the leader.");
    private readonly GuardedGauge _nonVoters = meter.CreateGauge<long>(
        "mosaik.groups.raft.non_voters", null, "Number of non-voting members, reported by the leader.");
    private readonly GuardedGauge _members = meter.CreateGauge<long>(
        "mosaik.groups.raft.members", null, "Total number of members, reported by the leader.");
    private readonly GuardedGauge _logBytes = meter.CreateGauge<long>("mosaik.groups.log.bytes", "By", "Size of the in-memory log.");
    private readonly GuardedGauge _logEntries = meter.CreateGauge<long>(
        "mosaik.groups.log.entries", null, "Number of entries in the in-memory log.");
    private readonly GuardedGauge _stateBytes = meter.CreateGauge<long>(
        "mosaik.groups.state.bytes", "By", "Estimated heap size of the data of a collection, table or work queue.");
    private readonly GuardedCounter _quotaRefusals = meter.CreateCounter<long>(
        "mosaik.quota.refusals", null, "Writes that were refused because of a memory or disk quota.");
    private readonly TagList _networkLabels = new() { { "network", network.ToString("S", null) } };
    private readonly string _networkId = network.ToString("S", null);
    private string _groupId = group.ToString("S", null);
    private TagList _labels = CreateLabels(network, group);

    public TagList Labels => _labels;

    public BondMetrics Bonds { get; private set; } = new(meter, CreateLabels(network, group));

    public void RecordStateSize(long bytes) => _stateBytes.Record(bytes, _labels);

    public void RecordQuotaExceeded() => _quotaRefusals.Add(1, _labels);

    public void RecordJoined()
    {
        _activeGroups.Add(1, _networkLabels);
        MetricsEndpoint.OnMembershipChanged(_networkId, _groupId, isMember: true);
        GuardedCounter.Initialize(_labels, _elections, _leaderChanges, _rollbacks, _catchUps, _traceRecordsDropped, _quotaRefusals);
        Bonds.Initialize();
    }

    public void RecordLeft()
    {
        _activeGroups.Add(-1, _networkLabels);
        MetricsEndpoint.OnMembershipChanged(_networkId, _groupId, isMember: false); // lets the endpoint remove the group's series
    }

    /// <summary>Relabels the metrics when the node switches to a group with the same name but other settings, and therefore another id.</summary>
    public void ChangeGroupId(GroupId group)
    {
        RecordLeft();
        _groupId = group.ToString("S", null);
        _labels = CreateLabels(network, group);
        Bonds = new BondMetrics(meter, _labels);
        RecordJoined();
    }

    public void RecordElection() => _elections.Add(1, _labels);

    public void RecordLeaderChange() => _leaderChanges.Add(1, _labels);

    public void RecordRollback() => _rollbacks.Add(1, _labels);

    public void RecordCatchUp() => _catchUps.Add(1, _labels);

    /// <summary>Counts trace context records that could not be sent or matched no command.</summary>
    public void RecordDroppedTraceRecords(long count)
    {
        if (count > 0)
            _traceRecordsDropped.Add(count, _labels);
    }

    public void RecordCommitIndex(LogIndex index) => _commitIndex.Record((long)index.Value, _labels);

    public void RecordLag(long seconds) => _lag.Record(seconds, _labels);

    public void RecordLogSize(long bytes, ulong entries)
    {
        _logBytes.Record(bytes, _labels);
        _logEntries.Record((long)entries, _labels);
    }

    public void RecordMemberCounts(int voters, int nonVoters)
    {
        _voters.Record(voters, _labels);
        _nonVoters.Record(nonVoters, _labels);
        _members.Record(voters + nonVoters, _labels);
    }

    private static TagList CreateLabels(NetworkId network, GroupId group) =>
        new() { { "network", network.ToString("S", null) }, { "group", group.ToString("S", null) }, { "name", group.Name ?? "" } };
}
