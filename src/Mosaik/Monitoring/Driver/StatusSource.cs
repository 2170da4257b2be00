using System.Reflection;
using Mosaik.Collections.Driver;
using Mosaik.Diagnostics;
using Mosaik.Discovery;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Jobs;
using Mosaik.Monitoring.Driver.Operations;
using Mosaik.Monitoring.Protocol;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Services.Driver;
using Mosaik.Streams;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Monitoring.Driver;

/// <summary>Builds this node's status report from existing state and counters.</summary>
/// <remarks>
/// <paramref name="seedCount"/> is the number of configured sources of seed nodes. The types named <c>Figures</c> are the report and its
/// parts. In them, a datum is a stream message, a bond is the connection between two members of a Raft group, and a finding is a health
/// problem that this node has diagnosed itself.
/// </remarks>
internal sealed class StatusSource(
    NetworkDiscovery discovery, NetworkStreams streams, NetworkGroups groups, NetworkJobs jobs, PeerNameCache peerNames, int seedCount,
    Func<FunctionsSnapshot> readFunctions)
{
    private const int MaxLoadFindings = 8; // hundreds of groups may wait for one disk, and must not displace other findings

    private static readonly string Version =
        ShortenCommit(typeof(StatusSource).Assembly.GetCustomAttribute<AssemblyInformationalVersionAttribute>()?.InformationalVersion ?? "");

    private readonly LocalNode _node = discovery.Driver.Node;
    private readonly PeerProber _prober = new(discovery, streams, peerNames);

    /// <inheritdoc cref="LocalNode.IsGracefulShutdown"/>
    public bool IsGracefulShutdown => _node.IsGracefulShutdown;

    /// <summary>Keeps eight digits of the commit that a Release build appends to its version. They tell two builds of one version apart.</summary>
    public static string ShortenCommit(string version) => version.Split('+') is [var number, { Length: 40 } commit] ? $"{number}+{commit[..8]}" : version;

    /// <summary>Returns a minimal report with only the node's name, uptime and version.</summary>
    public NodeFigures ReadMinimalReport() => new() { Peer = _node.Id, Name = _node.Name, Uptime = _node.Now, Version = Version };

    /// <summary>Returns the current report, without details.</summary>
    public NodeFigures Read() => ReadMinimalReport() with
    {
        Streams =
        [
            .. streams.GetCounters().Select(static counters => new StreamFigures
            {
                Id = counters.Stream,
                Datum = FormatTypeName(counters.MessageType),
                IsProducer = counters.IsProducer,
                Connected = counters.ConnectedCount,
                Datums = counters.MessageCount,
                Bytes = counters.Bytes,
                Missed = counters.MissedCount,
            }),
        ],
        Groups = [.. discovery.Driver.Local.Entry.Groups.Select(FindGroupFigures).OfType<GroupFigures>()],
        Bonds = discovery.Driver.Local.Entry.Groups.ToDictionary(static id => id, GetConnectedMembers),
    };

    /// <summary>Returns the current report with the additional details that are needed for health analysis.</summary>
    public NodeFigures ReadDetails(StatusRequest request)
    {
        var report = Read();
        groups.Context.Budget.RequestCheck?.Invoke(); // refresh the memory and disk usage, which an idle node does not measure
        var usesSystemClock = ReferenceEquals(_node.Links.TimeProvider, TimeProvider.System); // a simulated node has no process of its own
        var functions = readFunctions();
        return report with
        {
            Details = new NodeDetails
            {
                CpuTime = usesSystemClock ? Environment.CpuUsage.TotalTime / Environment.ProcessorCount : default,
                WorkingSetBytes = usesSystemClock ? Environment.WorkingSet : 0,
                Quotas = BudgetMonitor.CreateReport(groups, UsageReport.MaxGroups),
                Findings = _node.Findings.GetFindings(),
                Functions = FunctionDetails.FromSnapshot(functions),
                Calls = FunctionDetails.ListActivity(functions),
                Tables = [.. ReadTableActivity()],
                Databases = [.. ReadDatabases()],
                SharedSubscriptions = streams.GetSharedSubscriptions(),
                Host = groups.Context.Host is { } host ? new NodeHost(host, groups.Context.IsHostConfigured) : null,
                Tags = [.. discovery.Driver.Local.Entry.Tags.Select(static tag => (tag, Name: tag.Name ?? "")).Where(static tag => tag.Name.Length > 0)],
                Streams = [.. report.Streams.Take(StatusCodec.MaxListLength).Select(GetDetails)],
                Groups = [.. report.Groups.Take(StatusCodec.MaxListLength).Select(GetDetails)],
                AbsentVoters =
                [
                    .. from status in report.Groups
                       from voter in groups.Find(status.Id)?.Status.Current.Core.VoterRecords ?? []
                       where !voter.IsPresent
                       select (status.Id, voter),
                ],
                Probes = _prober.KeepProbing(request.ProbeDuration), // peers are probed only for as long as requests ask for it
                Conflicts = [.. GetSplitBrainGroups().Select(MemberReports.Create)],
                Events = GetEventsAfter(request.LastEventSequence),
                Configuration = ReadConfiguration() with { Groups = [.. report.Groups.Take(StatusCodec.MaxListLength).Select(GetConfiguration)] },
                // Other nodes can read the report, so omit the queues that are protected by a secret.
                Queues = [.. from queue in jobs.OpenQueues where queue.Options.Secret is null select (queue.Group.Id, queue.GetStatistics())],
            },
        };
    }

    /// <summary>Returns the health findings for this node's groups, heap, functions, work queues and streams.</summary>
    public IEnumerable<Finding> ReadFindings(TimeSpan hungJobThreshold) =>
    [
        .. groups.Drivers.OrderBy(static group => group.GroupId).Select(GroupFindings.Diagnose).OfType<Finding>(),
        .. groups.Drivers.OrderBy(static group => group.GroupId).Select(GroupFindings.DiagnoseOverload).OfType<Finding>(),
        .. groups.Drivers.OrderBy(static group => group.GroupId).Select(group => GroupFindings.DiagnoseStates(group, FormatNames)).OfType<Finding>(),
        .. FindFullHeap(),
        .. readFunctions().Callers.Select(FunctionHealth.Diagnose).OfType<Finding>(),
        .. FindQueueProblems(hungJobThreshold),
        .. groups.Drivers.OrderBy(static group => group.GroupId).Select(static group => group.Context.Loading.Diagnose()).OfType<Finding>().Take(MaxLoadFindings),
        .. streams.ReadFindings(),
    ];

    /// <summary>Returns the node-level configuration. The per-group configuration is not included.</summary>
    public NodeConfiguration ReadConfiguration() => new()
    {
        Zone = groups.Context.Zone ?? "",
        SeedCount = seedCount,
        Faults = _node.Faults.Current, // configuration errors that prevent communication, such as a wrong network key
        SuspendedGroups = [.. groups.Drivers.Select(FindSuspension).OfType<SuspendedGroup>().OrderBy(static group => group.Id)],
    };

    /// <summary>Returns this node's events after a sequence number, with the currently known peer names.</summary>
    public IReadOnlyList<NodeEvent> GetEventsAfter(ulong sequenceNumber) =>
        [.. _node.Events.GetEventsAfter(sequenceNumber).Select(item => item.Peer is { } peer ? item with { PeerName = peerNames.GetName(peer) } : item)];

    /// <summary>Returns the other nodes that announce membership in a group.</summary>
    public IEnumerable<PeerId> GetMembers(GroupId id) => discovery.Catalog.PeersOf(id).Select(static peer => peer.Id);

    private IEnumerable<(GroupId, SchemaObject[])> ReadDatabases()
    {
        foreach (var group in groups.Drivers.OrderBy(static group => group.GroupId))
        {
            if (group.Options.OwningService is not CollectionInstance { CustomStateMachine: TableMachine { Driver.Schemas: { } schemas } } database)
                continue;

            // A truncated list must keep the objects that can be dropped.
            var state = DatabaseState.From(database.PublishedState);
            var objects = SchemaObject.List(state, schemas.DeclaredIds, schemas.FindUnopenedIds(state)).OrderBy(static item => item.IsDeclared);
            yield return (group.GroupId, [.. objects.Select(item => database.Options.Secret is null ? item : Conceal(item))]);
        }

        static SchemaObject Conceal(SchemaObject item) => new(item.Id, item.IsDeclared, State: item.State == SchemaObject.Unopened ? item.State : "");
    }

    private IEnumerable<(GroupId, TableCounters[])> ReadTableActivity()
    {
        foreach (var group in groups.Drivers.OrderBy(static group => group.GroupId))
        {
            if (group.Options.OwningService is not CollectionInstance { CustomStateMachine: TableMachine machine, Options.Secret: null } instance)
                continue;

            // A truncated list must keep the tables that need attention.
            var time = instance.Group.Time.QuorumTimeMs;
            if (machine.Driver.ReadLocked(core => core.ReadActivity(time)) is [_, ..] tables)
                yield return (group.GroupId, [.. tables.OrderByDescending(static table => (table.HasHotKey, table.RecentConflicts, table.RecentWrites))]);
        }
    }

    private string FormatNames(IEnumerable<PeerId> peers) =>
        Phrases.FormatList(peers.Select(peer => peerNames.GetName(peer) is { Length: > 0 } name ? name : $"{peer:S}"));

    private IEnumerable<GroupDriver> GetSplitBrainGroups() =>
        groups.Drivers.Where(static driver => driver.Status.Current.Core.Conflict is not null).OrderBy(static driver => driver.GroupId);

    private IEnumerable<Finding> FindQueueProblems(TimeSpan hungJobThreshold)
    {
        foreach (var queue in jobs.OpenQueues.Where(static openQueue => openQueue.Group.IsOnline))
        {
            foreach (var consumerGroup in queue.GetStatistics().ConsumerGroups)
            {
                // Other nodes can read findings, so hide the names of a queue that is protected by a secret.
                var isSecret = queue.Options.Secret is not null;
                var shownName = isSecret ? $"{queue.Group.Id:S}" : queue.Name;
                var shownGroup = isSecret ? consumerGroup with { Name = "" } : consumerGroup;

                // A job can hang indefinitely only on a worker that has no timeout.
                var hungAfter = queue.HasWorkerWithoutTimeout(consumerGroup.Name) ? hungJobThreshold : default(TimeSpan?);
                foreach (var finding in ConsumerGroupHealth.Evaluate(shownName, shownGroup, hungAfter))
                    yield return finding with
                    {
                        Group = queue.Group.Id,
                        Cause = finding.Code == "jobs-paused" && queue.IsPausedCopy ? "The queue is a copy from another network's backup, and a copy starts paused." : finding.Cause,
                    };
            }
        }
    }

    /// <summary>Reports a heap that the application has filled. The memory quota does not reveal this while the node holds little data.</summary>
    private IEnumerable<Finding> FindFullHeap()
    {
        // Untracked bytes are the part of the heap that the quota does not cover. A nearly full quota has its own warning.
        var report = groups.Context.Budget.CreateReport([]);
        if (groups.Context.Budget.Probe is not { } probe || report.UntrackedHeapBytes == 0 || report.Memory.Percent >= Usage.WarningPercent)
            yield break;
        if (new Usage(report.UntrackedHeapBytes + report.Memory.UsedBytes, probe.HeapLimit) is { Percent: >= Usage.WarningPercent } heap)
        {
            yield return new Finding(
                "heap-full", FindingLevel.Degraded, "The heap is nearly full.", $"Live objects use {heap.Percent}% of the heap ({heap}).",
                "The process may run out of memory.", report.MemoryFix);
        }
    }

    private IReadOnlyList<PeerId> GetConnectedMembers(GroupId id) => [.. groups.Find(id)?.Bonds.Select(static bond => bond.PeerId) ?? []];

    private StreamDetails GetDetails(StreamFigures stream) => new(
        stream.Id.Name ?? "",
        stream.IsProducer
            ? [.. streams.GetConsumerLags(stream.Id).Select(static lag =>
                new ConsumerDetails(lag.Peer, lag.BacklogCount, lag.MissedCount, lag.TimeSinceEpisodeStart, lag.TimeSinceLastMiss))]
            : []);

    private GroupDetails GetDetails(GroupFigures report)
    {
        if (groups.Find(report.Id) is not { } group)
            return new GroupDetails("", 0, 0, 0, default, 0, default, 0); // empty, because the node has just left the group
        var quorum = group.Status.Current.Core.QuorumStatus;
        var statistics = group.Statistics;
        var (writeCount, totalWriteLatency) = statistics.SampledWrites;
        return new GroupDetails(
            statistics.Name ?? "", quorum.QuorumSize, quorum.PresentCount, quorum.LostStateCount,
            statistics.TimeSinceLeaderChange, writeCount, totalWriteLatency, group.LogBytes);
    }

    private GroupConfiguration GetConfiguration(GroupFigures report)
    {
        if (groups.Find(report.Id) is not { } group)
            return new GroupConfiguration(ConfiguredVoterCount: 0, TargetVoterCount: 0, AllowBootstrap: false); // the node has just left the group
        var configuredVoterCount = group.Options.Safety.VoterCount;
        var status = group.Status.Current.Core;
        var targetVoterCount = status.Voters.Count > 0 ? status.TargetVoterCount : configuredVoterCount;
        return new GroupConfiguration(configuredVoterCount, targetVoterCount, status.QuorumStatus.AllowBootstrap);
    }

    /// <summary>Describes a suspended group: one that this node has opened but does not participate in. Returns null for other groups.</summary>
    private SuspendedGroup? FindSuspension(GroupDriver group)
    {
        if (group.Status.Current.Suspension is not { Kind: var kind, Reason: var reason, IsPlanned: var isPlanned } || FindGroupFigures(group.GroupId) is not { } report)
            return null;
        var cause = kind switch
        {
            SuspensionKind.Rejoining => isPlanned ? SuspensionCause.Restoring : SuspensionCause.Rejoining,
            SuspensionKind.HistoryConflict => SuspensionCause.HistoryConflict,
            _ => SuspensionCause.DefinitionConflict,
        };
        return new SuspendedGroup(group.GroupId, cause, reason)
        {
            Name = group.Statistics.Name ?? "",
            Type = report.Machine,
            Store = report.Store,
            ConfiguredVoterCount = group.Options.Safety.VoterCount,
        };
    }

    private GroupFigures? FindGroupFigures(GroupId id)
    {
        if (groups.Find(id) is not { } group)
            return null; // the node is leaving the group
        var status = group.Status.Current;

        // A collection is a service that is built on a group and has an item count. Its type is shown instead of the state machine's type.
        var collection = group.Options.OwningService is ServiceInstance { Count: not null } service ? service : null;
        return new GroupFigures
        {
            Id = id,
            Machine = collection?.Definition switch
            {
                null => FormatTypeName(group.MachineType),
                { Type: DatabaseKind kind } => kind.DisplayName,
                var definition => $"{definition.Type.DisplayName}<{string.Join(", ", definition.TypeArguments.Select(FormatTypeName))}>",
            },
            Role = status.IsVoter ? GroupRole.Voter : GroupRole.Learner,
            IsOnline = status.Core.IsOnline,
            Leader = status.Core.Leader,
            Committed = status.Committed.Index,
            LogEnd = status.LogPosition.Index,
            Bonds = group.Bonds.Count,
            Store = collection?.StoreId, // derived from the collection's name
            Items = collection?.Count,
            MissingVoters = UnavailabilityText.Describe(status.Core),
            Persistence = status.Voters.Count > 0 || group.DiskTotals is not null
                ? new PersistenceStatus([.. status.Voters.Select(static voter => voter.PeerId)], group.DiskTotals)
                : null,
        };
    }

    /// <summary>
    /// Formats a type name without its namespace. The format must not change, because the health analysis compares type names from nodes
    /// that run different Mosaik versions.
    /// </summary>
    private static string FormatTypeName(Type? type)
    {
        if (type is null)
            return "";
        if (type.GetElementType() is { } element)
            return $"{FormatTypeName(element)}[{new string(',', type.GetArrayRank() - 1)}]";
        var name = type.Name.Split('`')[0];
        return type.IsGenericType ? $"{name}<{string.Join(", ", type.GenericTypeArguments.Select(FormatTypeName))}>" : name;
    }
}
