using Mosaik.Simulation.Applications;
using Mosaik.Simulation.Backups;
using Mosaik.Simulation.Broadcasts;
using Mosaik.Simulation.Caching;
using Mosaik.Simulation.Clocks;
using Mosaik.Simulation.Collections;
using Mosaik.Simulation.Collections.Releases;
using Mosaik.Simulation.Collections.Splits;
using Mosaik.Simulation.Convergence;
using Mosaik.Simulation.Databases;
using Mosaik.Simulation.Deployments;
using Mosaik.Simulation.Deployments.Disasters;
using Mosaik.Simulation.Deployments.Scenarios;
using Mosaik.Simulation.Discovery;
using Mosaik.Simulation.Functions;
using Mosaik.Simulation.Groups;
using Mosaik.Simulation.Groups.Calm;
using Mosaik.Simulation.Healing;
using Mosaik.Simulation.Jobs;
using Mosaik.Simulation.Journal;
using Mosaik.Simulation.Machines;
using Mosaik.Simulation.Migrations;
using Mosaik.Simulation.Outbox;
using Mosaik.Simulation.Persistence;
using Mosaik.Simulation.Quic;
using Mosaik.Simulation.Raft;
using Mosaik.Simulation.Raft.Selection;
using Mosaik.Simulation.Scripts;
using Mosaik.Simulation.Streams;
using Mosaik.Simulation.Streams.Sharing;
using Mosaik.Simulation.Tables;

namespace Mosaik.Simulation;

/// <summary>All worlds by name.</summary>
internal static class Worlds
{
    /// <summary>The worlds and their variants. <c>run all</c> gives seeds to each of them.</summary>
    public static IReadOnlyList<IWorld> All { get; } =
        [new QuicWorldKind(), new TableWorldKind(), new RangesWorldKind(), new StreamsWorldKind(), new GroupsWorldKind(), new CollectionsWorldKind(), RaftWorldKind.Any,
        new DiscoveryWorldKind(null), new LayoutsWorld.Kind(), new JournalWorldKind(), new JournalWorldKind(hasRedoLog: true),
        new DisksWorldKind(), new SplitsWorldKind(), new CalmWorldKind(), new CacheWorldKind(), new BroadcastsWorldKind(),
            new JobsWorldKind(hasNodes: false), new JobsWorldKind(hasNodes: true), new ControlWorldKind(), new ClocksWorldKind(), new MigrationsWorldKind(),
        new QuicWorldKind(hasRelay: true), new DeploymentsWorldKind(), new ReleasesWorldKind(), new MergeRacesWorldKind(), new RivalBootstrapsWorldKind(),
        new BacklogsWorldKind(), new GroupsWorldKind(hasBacklogs: true), new OverloadWorld.Kind(),
        new OutboxWorldKind(hasNodes: false), new OutboxWorldKind(hasNodes: true), new BacklogWorld.Kind(), new CancellationWorld.Kind(), new PublisherWorld.Kind(),
        new DisastersWorldKind(), new DeploymentsWorldKind(stopsOnlyHolder: true), new HealthWorldKind(),
        BarrierScenarios.World, RestorePlanScenarios.World, RestoreCrossingScenarios.World, RestoreCommitScenarios.World, RestoreRolloutScenarios.World,
        RestoreGuardScenarios.World, OutageFailoverScenario.World,
        new DatabaseWorld.Kind(), new DatabaseNodesWorld.Kind(), new DatabaseNodesWorld.RollbacksKind(), new DatabaseNodesWorld.TurnsKind(),
        new DatabaseNodesWorld.StopsKind(), new ApplicationWorldKind(hasDatabase: true),
        new ApplicationWorldKind(), new FunctionsWorld.Kind(), new LoadWorld.Kind(), new MachineWorld.Kind(),
        FaultyStoreScenario.World, RestoreScenarios.World, RollbackScenarios.World, BackupIncidentScenarios.World,
        LevelScenarios.World, HistoryScenarios.World, ClusterIdScenarios.World, EvidenceScenarios.World, StartOrderScenarios.World,
        IsolationScenarios.World, RedoDamageScenarios.World, JobReleaseScenarios.World,
        SelectionWorldKind.Choices, SelectionWorldKind.SilentVoter, SelectionWorldKind.CutOffVoter, SelectionWorldKind.PartlyConnectedVoter,
        new GroupMigrationsWorldKind(), new BestProducersWorldKind(), GroupScripts.Compaction, GroupScripts.SlowBond, StreamScripts.Stall,
        new ConvergenceWorld.Kind(), RaftWorldKind.Feed, new FirstMessageWorld.Kind(), new CyclesWorld.Kind(), new SharingWorldKind(),
        new TransfersWorld.Kind(), new CutLinksWorld.Kind(),
        new SparseWorld(new ConvergenceWorld.Kind()), new SparseWorld(new DisastersWorldKind()), new SparseWorld(new DeploymentsWorldKind()),
        .. VariantWorld.Of(
            new DiscoveryWorldKind(null, isMixed: true), new StreamsWorldKind(isMixed: true), new GroupsWorldKind(isMixed: true),
            new CollectionsWorldKind(CollectionsVariant.Plain), new CollectionsWorldKind(CollectionsVariant.Founding), new DisksWorldKind("voters"),
            new DisksWorldKind("memory"), new GroupsWorldKind(hasDisks: true), new CollectionsWorldKind(CollectionsVariant.Disks))];

    /// <summary>Returns the world with this name, or null. The names of two worlds can also fix settings that their seeds would choose.</summary>
    public static IWorld? Find(string name) => All.FirstOrDefault(world => world.Name == name)
        ?? (IWorld?)DiscoveryWorldKind.Find(name) ?? RaftWorldKind.Find(name);
}
