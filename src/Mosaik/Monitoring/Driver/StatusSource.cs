using System.Reflection;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Quotas.Driver;
using Mosaik.Groups.Quotas.Protocol;
using Mosaik.Jobs;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Streams;

namespace Mosaik.Monitoring.Driver;

/// <summary>Builds this node's status report from existing state and counters.</summary>
/// <remarks>The seed count is the number of configured seed sources, which is reported as <see cref="NodeConfiguration.Seeds"/>.</remarks>
internal sealed class StatusSource(
    NetworkDiscovery discovery, NetworkStreams streams, NetworkGroups groups, NetworkJobs jobs, PeerNameCache peerNames, int seeds)
{
    private static readonly string Version =
        typeof(StatusSource).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion.Split('+')[0] ?? "";

    private readonly LocalNode _node = discovery.Driver.Node;
    private readonly PeerProber _prober = new(discovery, streams, peerNames);

    /// <inheritdoc cref="LocalNode.IsGracefulShutdown"/>
    public bool IsGracefulShutdown => _node.IsGracefulShutdown;

    /// <summary>Returns a minimal report with only the node's name, uptime and version.</summary>
    public NodeFigures ReadName() => new() { Peer = _node.Id, Name = _node.Name, Uptime = _node.Now, Version = Version };

    /// <summary>Returns the current report, without details.</summary>
    public NodeFigures Read() => ReadName() with
    {
        Streams =
        [
            .. streams.GetCounters().Select(static t => new StreamFigures
            {
                Id = t.Stream,
                Datum = NameOf(t.MessageType),
                IsProducer = t.IsProducer,
                Connected = t.Connected,
                Datums = t.Datums,
                Bytes = t.Bytes,
                Missed = t.Missed,
            }),
        ],
        Groups = [.. discovery.Driver.Local.Entry.Groups.Select(Describe).OfType<GroupFigures>()],
        Bonds = discovery.Driver.Local.Entry.Groups.ToDictionary(static id => id, BondsOf),
    };

    /// <summary>Returns the current report with the additional details that are needed for health analysis.</summary>
    public NodeFigures ReadDetails(StatusRequest request)
    {
        var report = Read();
        groups.Context.Budget.Changed?.Invoke(); // refresh the memory and disk usage, which an idle node does not measure
        var usesSystemClock = ReferenceEquals(_node.Links.TimeProvider, TimeProvider.System); // a simulated node has no process of its own
        return report with
        {
            Details = new NodeDetails
            {
                CpuTime = usesSystemClock ? Environment.CpuUsage.TotalTime / Environment.ProcessorCount : default,
                Memory = usesSystemClock ? Environment.WorkingSet : 0,
                Quotas = BudgetMonitor.Read(groups, UsageReport.MaxGroups),
                Findings = _node.Findings.Read(),
                Tags = [.. discovery.Driver.Local.Entry.Tags.Select(static tag => (tag, Name: tag.Name ?? "")).Where(static tag => tag.Name.Length > 0)],
                Streams = [.. report.Streams.Take(StatusCodec.MaxListed).Select(DetailsOf)],
                Groups = [.. report.Groups.Take(StatusCodec.MaxListed).Select(DetailsOf)],
                AbsentVoters =
                [
                    .. from status in report.Groups
                       from voter in groups.Find(status.Id)?.Status.Current.Core.VoterRecords ?? []
                       where !voter.IsPresent
                       select (status.Id, voter),
                ],
                Probes = _prober.KeepProbing(request.ProbeFor),
                Conflicts = [.. groups.Drivers.Where(static driver => driver.Status.Current.Core.Conflict is not null).OrderBy(static driver => driver.GroupId).Select(MemberReports.Of)],
                Events = EventsAfter(request.EventsAfter),
                Configuration = ReadConfiguration() with { Groups = [.. report.Groups.Take(StatusCodec.MaxListed).Select(ConfigurationOf)] },
                Queues = [.. jobs.Opened.Where(static queue => queue.Options.Secret is null).Select(static queue => (queue.Group.Id, queue.GetStatistics()))],
            },
        };
    }

    /// <summary>Returns the health findings for this node's groups, heap and work queues.</summary>
    public IEnumerable<Finding> ReadFindings(TimeSpan hungJobTime) =>
    [
        .. groups.Drivers.OrderBy(static group => group.GroupId).Select(GroupFindings.Find).OfType<Finding>(),
        .. FindFullHeap(),
        .. from queue in jobs.Opened
           where queue.Group.IsOnline
           from consumers in queue.GetStatistics().ConsumerGroups
           let isSecret = queue.Options.Secret is not null
           let hungAfter = queue.HasWorkerWithoutTimeout(consumers.Name) ? hungJobTime : default(TimeSpan?)
           from finding in JobOutcomes.Evaluate(isSecret ? $"{queue.Group.Id:S}" : queue.Name, isSecret ? consumers with { Name = "" } : consumers, hungAfter)
           select finding with { Group = queue.Group.Id },
    ];

    /// <summary>Returns the node-level configuration. The per-group configuration is not included.</summary>
    public NodeConfiguration ReadConfiguration() => new()
    {
        Zone = groups.Context.Profile.Zone ?? "",
        Seeds = seeds,
        Faults = _node.Faults.Current,
        Suspended = [.. groups.Drivers.Select(SuspensionOf).OfType<SuspendedGroup>().OrderBy(static group => group.Id)],
    };

    /// <summary>Returns this node's events after a sequence number, with the currently known peer names.</summary>
    public IReadOnlyList<NodeEvent> EventsAfter(ulong serial) =>
        [.. _node.Events.After(serial).Select(item => item.Peer is { } peer ? item with { PeerName = peerNames.NameOf(peer) } : item)];

    /// <summary>Returns the other nodes that announce membership in a group.</summary>
    public IEnumerable<PeerId> MembersOf(GroupId id) => discovery.Catalog.PeersOf(id).Select(static peer => peer.Id);

    /// <summary>Reports a heap that the application has filled. The memory quota does not reveal this while the node holds little data.</summary>
    private IEnumerable<Finding> FindFullHeap()
    {
        var report = groups.Context.Budget.Report([]);
        if (groups.Context.Budget.Probe is not { } probe || report.OtherHeap == 0 || report.Memory.Percent >= Usage.WarningPercent)
            yield break;
        if (new Usage(report.OtherHeap + report.Memory.Used, probe.HeapLimit) is { Percent: >= Usage.WarningPercent } heap)
        {
            yield return new Finding(
                "heap-full", FindingLevel.Degraded, "The heap is nearly full.", $"Live objects use {heap.Percent}% of the heap ({heap}).",
                "The process may run out of memory.", report.MemoryFix);
        }
    }

    private IReadOnlyList<PeerId> BondsOf(GroupId id) => [.. groups.Find(id)?.Bonds.Select(static bond => bond.PeerId) ?? []];

    private StreamDetails DetailsOf(StreamFigures stream) => new(
        stream.Id.Name ?? "",
        stream.IsProducer
            ? [.. streams.LagsOf(stream.Id).Select(static lag => new ConsumerDetails(lag.Peer, lag.Behind, lag.Missed, lag.MissingFor, lag.MissedAgo))]
            : []);

    private GroupDetails DetailsOf(GroupFigures report)
    {
        if (groups.Find(report.Id) is not { } group)
            return new GroupDetails("", 0, 0, 0, default, 0, default, 0); // the node has just left the group
        var (quorum, statistics) = (group.Status.Current.Core.QuorumStatus, group.Statistics);
        var (writes, time) = statistics.Writes;
        return new GroupDetails(
            statistics.Name ?? "", quorum.Needed, quorum.Present, quorum.WithoutState, statistics.LeaderAge, writes, time, group.LogBytes);
    }

    private GroupConfiguration ConfigurationOf(GroupFigures report)
    {
        if (groups.Find(report.Id) is not { } group)
            return new GroupConfiguration(0, 0, AllowBootstrap: false); // the node has just left the group
        var (configured, status) = (group.Options.Safety.VoterCount, group.Status.Current.Core);
        return new GroupConfiguration(configured, status.Voters.Count > 0 ? status.TargetVoters : configured, status.QuorumStatus.AllowBootstrap);
    }

    private SuspendedGroup? SuspensionOf(GroupDriver group)
    {
        if (group.Status.Current.Suspension is not { Kind: var kind, Reason: var reason } || Describe(group.GroupId) is not { } report)
            return null;
        var cause = kind switch
        {
            SuspensionKind.Rejoining => SuspensionCause.Rejoining,
            SuspensionKind.HistoryConflict => SuspensionCause.HistoryConflict,
            _ => SuspensionCause.DefinitionConflict,
        };
        return new SuspendedGroup(group.GroupId, cause, reason)
        {
            Name = group.Statistics.Name ?? "",
            Type = report.Machine,
            Store = report.Store,
            ConfiguredVoters = group.Options.Safety.VoterCount,
        };
    }

    private GroupFigures? Describe(GroupId id)
    {
        if (groups.Find(id) is not { } group)
            return null; // the node is leaving the group
        var status = group.Status.Current;
        var collection = group.Options.Service is ServiceInstance { Count: not null } service ? service : null;
        return new GroupFigures
        {
            Id = id,
            Machine = collection?.Definition is { } c ? $"{c.Type.Title}<{string.Join(", ", c.Types.Select(NameOf))}>" : NameOf(group.MachineType),
            Role = status.IsVoter ? GroupRole.Voter : GroupRole.Learner,
            IsOnline = status.IsOnline,
            Leader = status.Leader,
            Committed = status.Committed.Index,
            LogEnd = status.Log.Index,
            Bonds = group.Bonds.Count,
            Store = collection?.StoreId,
            Items = collection?.Count,
            MissingVoters = MissingVotersText.Of(status.Core),
            Persistence = status.Voters.Count > 0 || group.Disk is not null
                ? new PersistenceStatus([.. status.Voters.Select(static voter => voter.PeerId)], group.Disk)
                : null,
        };
    }

    /// <summary>
    /// Formats a type name without its namespace. The format must not change, because the health analysis compares type names from nodes
    /// that run different Mosaik versions.
    /// </summary>
    private static string NameOf(Type? type)
    {
        if (type is null)
            return "";
        if (type.GetElementType() is { } element)
            return $"{NameOf(element)}[{new string(',', type.GetArrayRank() - 1)}]";
        var name = type.Name.Split('`')[0];
        return type.IsGenericType ? $"{name}<{string.Join(", ", type.GenericTypeArguments.Select(NameOf))}>" : name;
    }
}
