using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>The log messages of collections (event ids 5xxx). <c>Store</c> is a collection's id, and the format <c>N</c> adds its name.</summary>
internal static partial class CollectionsLog
{
    [LoggerMessage(5000, LogLevel.Information,
        "Opened {Kind} {Store:N} of {Types} in group {Group}. Nodes that log a different group id use different "
        + "types or options.")]
    public static partial void Opened(ILogger logger, string kind, StoreId store, string types, GroupId group);

    [LoggerMessage(5020, LogLevel.Warning,
        "Collection {Store:N} is already open on this node with different Sync or Format options. The new "
        + "options are ignored, and those of the first handle stay in effect.", EventName = "OpenedAgain")]
    public static partial void ReopenedWithDifferentOptions(ILogger logger, StoreId store);

    [LoggerMessage(5001, LogLevel.Information, "Group {Group:N}: fetched a snapshot of {Items} items in {Duration}.", EventName = "Installed")]
    public static partial void SnapshotInstalled(ILogger logger, GroupId group, int items, TimeSpan duration);

    [LoggerMessage(5002, LogLevel.Warning,
        "Group {Group:N}: members sent different snapshots for the same log position. Fetching the snapshot again "
        + "from a single member.", EventName = "Contradicted")]
    public static partial void SnapshotMismatch(ILogger logger, GroupId group);

    [LoggerMessage(5003, LogLevel.Warning,
        "Collection {Store:N} was read before this node received its data, so it appears empty. Await "
        + "When.Online() before reading.")]
    public static partial void ReadTooEarly(ILogger logger, StoreId store);

    [LoggerMessage(EventId = 5004,
        Message = "Collection {Store:N} is still offline, and has not connected to another replica so far. This is expected while a release that adds "
        + "it is rolled out, or while the hosts are overloaded. Otherwise, other nodes may have opened it with different types or options: compare the "
        + "group id in their log event 5000 with {Group}. {Reason}", EventName = "Alone")]
    public static partial void OfflineWithoutPeers(ILogger logger, LogLevel level, StoreId store, GroupId group, string reason);

    [LoggerMessage(5014, LogLevel.Warning,
        "Collection {Store:N} is still offline while this node starts {Count} groups and collections, of which {Backlog} wait for the "
        + "disk. They come online one after another. To start faster, use fewer collections, a faster disk or more cores.")]
    public static partial void ManyStarting(ILogger logger, StoreId store, int count, int backlog);

    [LoggerMessage(EventId = 5005,
        Message = "Collection {Store:N} is still offline: none of its {Members} members is the leader. If only readers are "
        + "running, start a writer. A new collection with Replicas=n or Safety.Majority(n) elects its first leader "
        + "when n replicas have opened it for writing. {Reason}", EventName = "Leaderless")]
    public static partial void NoLeader(ILogger logger, LogLevel level, StoreId store, int members, string reason);

    [LoggerMessage(5006, LogLevel.Warning,
        "The key property {Type}.{Member} is mutable. All readers on a node share the same key objects, so "
        + "modifying a key hides its entry from them. Make the property init-only.")]
    public static partial void MutableKey(ILogger logger, string type, string member);

    [LoggerMessage(5007, LogLevel.Warning,
        "Collection {Store:N}: a network partition has healed, and the other side's history was kept. {Merged} "
        + "changes from this side are merged into it; {Contested} were discarded because they conflict with changes "
        + "on the other side.")]
    public static partial void Merged(ILogger logger, StoreId store, int merged, int contested);

    [LoggerMessage(5008, LogLevel.Information,
        "Collection {Store:N}: this node found no other member and bootstraps the collection alone. If the "
        + "collection exists on other nodes, the two copies are merged when the nodes connect.", EventName = "BeganAlone")]
    public static partial void BootstrappedAlone(ILogger logger, StoreId store);

    [LoggerMessage(5009, LogLevel.Warning,
        "Collection {Store:N}: the merge after a network partition is incomplete, because past states or log entries are no longer "
        + "retained. Changes from this side may be lost, and a key that both sides changed may have an older value. "
        + "Check the data. Raise Sync.RetainedWrites and Sync.RetainedBytes, or use Safety.Majority.", EventName = "MergedInPart")]
    public static partial void MergeIncomplete(ILogger logger, StoreId store);

    [LoggerMessage(5010, LogLevel.Warning,
        "Collection {Store:N} was closed during a merge after a network partition. The remaining changes from this "
        + "side are lost unless another member of this side completes the merge.", EventName = "LeftWhileMerging")]
    public static partial void ClosedWhileMerging(ILogger logger, StoreId store);

    [LoggerMessage(5013, LogLevel.Warning,
        "Priority queue {Store:N} has a capacity of 0 and drops every entry. Omit the capacity for an unbounded "
        + "queue.", EventName = "NoCapacity")]
    public static partial void ZeroCapacity(ILogger logger, StoreId store);

    [LoggerMessage(5030, LogLevel.Information, "Collection {Store:N} cannot be used yet: {Reason}.", EventName = "MigrationWaits")]
    public static partial void MigrationPending(ILogger logger, StoreId store, string reason);

    [LoggerMessage(EventId = 5031, Message = "Collection {Store:N}: the migration is complete, and {Items} items were copied from {Source:N}. "
        + "If you expected more, check the name and the secret of the source.")]
    public static partial void Migrated(ILogger logger, LogLevel level, StoreId store, int items, StoreId source);

    [LoggerMessage(5032, LogLevel.Error, "Collection {Store:N} accepts no calls on this node, because its migration from {Source:N} has stopped: {Reason}.")]
    public static partial void MigrationStopped(ILogger logger, Exception? error, StoreId store, StoreId source, string reason);

    [LoggerMessage(5033, LogLevel.Error,
        "Collection {Source:N} was written after its migration to {Store:N}, which lacks those writes. Stop the program that still uses the "
        + "old collection, apply its writes to the new one, and set IgnoreLateWrites. Until then, a replica that restarts is not ready.")]
    public static partial void LateWrites(ILogger logger, StoreId store, StoreId source);

    // A migration seals its source (makes it read-only) before copying it.
    [LoggerMessage(5401, LogLevel.Warning,
        "Collection {Store:N}: its source {Source:N} has no quorum and cannot be sealed, so the writes of a disconnected replica are not copied. "
        + "Make sure that all replicas of the old release have stopped.")]
    public static partial void SourceNotSealed(ILogger logger, StoreId store, StoreId source);

    [LoggerMessage(5034, LogLevel.Debug, "Collection {Store:N}: a step of the migration from {Source:N} was interrupted, and is repeated.")]
    public static partial void MigrationInterrupted(ILogger logger, Exception error, StoreId store, StoreId source);
}
