using Microsoft.Extensions.Logging;
using Mosaik.Codecs;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Driver.Merging;
using Mosaik.Collections.Driver.Migrating;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>
/// Opens replicated collections and caches on a node, through <c>network.Collections</c>. Reads use local memory and
/// work offline; writes are replicated to all members in the same order.
/// </summary>
/// <remarks>
/// <para>
/// Opening a collection returns immediately; await <see cref="CollectionWhen.Online"/> before you read. A collection is
/// identified by its name, kind, types and options, and all members must agree on them.
/// </para>
/// <para>
/// Opening a collection again on the same node returns another handle to the same replica. This class is thread-safe.
/// </para>
/// </remarks>
public sealed partial class NetworkCollections
{
    private readonly Lock _lock = new();
    private readonly Dictionary<GroupId, CollectionInstance> _open = [];
    private readonly NetworkGroups _groups;
    private readonly NetworkStreams _streams;
    private readonly GroupsContext _context;
    private readonly ILogger _logger;
    private readonly WireNameResolver _names;

    internal NetworkCollections(NetworkGroups groups, NetworkStreams streams, ILogger logger)
    {
        (_groups, _streams, _context, _logger) = (groups, streams, groups.Context, logger);
        Decoded = new DecodedValues(_context.Memory.HeapLimit / 16);
        _names = new WireNameResolver(logger);
    }

    internal GroupsContext Context => _context;

    /// <inheritdoc cref="DecodedValues"/>
    internal DecodedValues Decoded { get; }

    /// <summary>Closes a handle; the last one leaves the collection.</summary>
    internal async ValueTask ReleaseAsync(CollectionHandle handle)
    {
        var instance = handle.Instance;
        if (instance is { HandleCount: 1, TableDriver: { } table })
            await table.ReleaseRowsAsync().ConfigureAwait(false);
        ValueTask leaving;
        lock (_lock)
        {
            instance.UpdateHandleCount(handle.Preference, -1);
            instance.Group.Loop.Wake(); // its preference may have changed
            if (instance.HandleCount > 0)
                return;
            if (_open.TryGetValue(instance.Group.ConfiguredId, out var current) && current == instance)
                _open.Remove(instance.Group.ConfiguredId);

            // Leaving starts under the lock, so that a later open joins a new group instead of the one that is stopping.
            leaving = instance.Group.DisposeAsync();
            instance.Warnings.Dispose();
        }

        await leaving.ConfigureAwait(false);
        await (instance.TableDriver?.Completion ?? Task.CompletedTask).ConfigureAwait(false);
        await instance.Merger.WhenStoppedAsync().ConfigureAwait(false);
        if (instance.Migrator is { } migrator)
            await migrator.DisposeAsync().ConfigureAwait(false);
    }

    /// <summary>Returns a function that applies a command to an empty collection, and counts its items.</summary>
    private static Func<byte[], int> CreateScratchCollection(Func<CollectionCore>? createCore)
    {
        var (core, table) = (createCore?.Invoke(), createCore is null ? new TableCore(TableLimits.Default) : null);
        return command =>
        {
            core?.Apply(command);
            table?.Apply(command, term: 0, time: 0);
            return core?.Count ?? table?.Count ?? 0;
        };
    }

    // createCore is null for a table, which has its own state machine.
    private CollectionHandle Open(
        CollectionKind kind, StoreId store, CollectionOptions? options, bool isWriter, Func<CollectionCore>? createCore,
        Type[] types, ValueCodec? values, (string, LayoutUse, PostcardConverter)[] keys, MigrationPlan plan, ulong? capacity = null)
    {
        if (options is not { HasExplicitSafety.Value: true })
            options = (options ?? new CollectionOptions()) with { Safety = _context.DefaultSafety };
        options.Validate();
        var names = options.TypeNames ?? NamesOf(types, values);
        var signature = kind.SignatureOf(store, names, capacity);
        if (capacity is not null && options.PriorityOrder == PriorityOrder.ByComparer)
            signature = signature.Derive("mosaik.net/collections/priority-comparer/1");
        var sync = kind.SyncSignatureOf(names, capacity, options.Sync);
        var key = CollectionKind.KeyOf(store, options.Secret);
        var isMajority = options.Safety?.Digest is not null;
        LeadershipPreference? preference = isWriter && !options.Preference.IsObserver ? options.Preference : null;
        var group = new GroupOptions
        {
            Safety = options.Safety!, // checked with the other options of the group
            Role = isMajority ? preference is null ? GroupRole.Learner : GroupRole.Voter : null,
            Tickets = options.Tickets,
            AgreesOnTime = kind.AgreesOnTime,
            QuorumHoldTime = options.QuorumHoldTime,
            MaxCommandBytes = RaftWire.MaxCommand, // each handle enforces its own limit
            IsPlain = options.IsPlain,
            IsStored = options.IsStored,
            AllowBootstrap = options.AllowBootstrap,
            AffectsReadiness = options.AffectsReadiness,
            AllowEmptyStart = options.AllowEmptyStart,
            ConflictFix = options.ConflictFix,
            RejoinTimeout = options.RejoinTimeout,
            Consensus = new ConsensusOptions { InheritedElectionTimeout = options.ElectionTimeout },
            Label = $"{kind.Name} {store} of {string.Join(", ", names)}",
            Collection = (store.Name, IsReported: options.Secret is null),
        };
        group.Validate();
        var id = GroupIdentity.IdOf(key, group.Consensus, kind.GroupSignatureOf(signature), sync, group.Tickets, group.Safety);
        var migrationHandles = options.Migration is not { } declared ? null : OpenMigration(
            declared, store, GroupIdentity.IdOf(key, group.Consensus, kind.GroupSignatureOf(signature), sync, group.Tickets, Safety.Available),
            options, plan, preference is not null);
        try
        {
            lock (_lock)
                return new CollectionHandle(this, GetOrCreateInstance(), options, preference);
        }
        finally
        {
            CloseUnused(migrationHandles);
        }

        CollectionInstance GetOrCreateInstance()
        {
            if (!_open.TryGetValue(id, out var instance) || instance.Group.State == GroupState.Terminated)
            {
                instance = new CollectionInstance(store, options, types)
                {
                    Values = values,
                    Table = new(() => TableOf(keys, values, names)),
                    Gate = migrationHandles is null ? null : new MigrationGate(store, _context),
                    Metrics = new CollectionMetrics(_context.Meter, _logger, _context.NetworkId, id, kind.Name, store.Name),
                };
                instance.Merger = new Merger(instance, _context, _logger);
                instance.Barrier = new ReadBarrier(instance, _context);
                instance.UpdateHandleCount(preference, 1);
                IStateMachine<byte[], Unit, Unit, bool> machine = createCore is null
                    ? new TableMachine(signature, instance.TableDriver = new TableDriver(instance, _context, _logger))
                    : CreateMachine(instance, createCore, signature, sync, capacity);
                instance.Group = _groups.Join(key, machine, group with { Layouts = LayoutsOf(keys, values) });
                instance.Warnings = new OfflineWarnings(instance, _logger, _context);
                instance.Merger.Start();
                instance.TableDriver?.Start();
                if (migrationHandles is not null && options.Migration is { } migration)
                    (instance.Migrator, migrationHandles) = (new Migrator(instance, migrationHandles, new MigrationCopier(instance, migration, plan, () => CreateScratchCollection(createCore)), _context, _logger), null);
                _open[id] = instance;
                CollectionsLog.Opened(_logger, kind.Name, store, string.Join(", ", names), id);
            }
            else if (!instance.Types.SequenceEqual(types))
            {
                throw new MosaikConfigurationException(
                    string.Join(", ", types.Select(static t => t.Name)),
                    $"are not the types that the collection was opened with ({string.Join(", ", instance.Types.Select(static t => t.Name))}), "
                    + "although they have the same wire names");
            }
            else
            {
                OptionCheck.Require(
                    migrationHandles is null || instance.Migrator is not null, nameof(options.Migration), $"must be set on the first handle of {store:N} that this node opens");
                if (migrationHandles is not null && instance.Migrator?.TryUpgradeToWriter(migrationHandles) is true)
                    migrationHandles = null;
                if (options.Sync != instance.Options.Sync || !Equals(values?.Format, instance.Values?.Format))
                    CollectionsLog.OpenedAgain(_logger, store);
                instance.UpdateHandleCount(preference, 1);
                instance.Group.Loop.Wake(); // its preference may have changed
                if (group.Role == GroupRole.Voter)
                    instance.Group.BecomeVoter(); // an earlier handle may have joined as a learner
            }

            return instance;
        }
    }

    private CollectionMachine CreateMachine(
        CollectionInstance instance, Func<CollectionCore> createCore, UniqueId signature, UniqueId sync, ulong? capacity)
    {
        const int ReplayGuard = 10;
        var options = instance.Options.Sync;
        var replica = new Replica(createCore(), _context.LocalId, _context.TimeProvider.GetUtcNow, ReplayGuard * options.SnapshotTtl)
        {
            History = instance.Options is { Safety.Digest: null, IsPlain: false }
                ? new History(createCore, _context.LocalId, options, instance.Merger.Run) { Observer = instance.Options.Observer }
                : null,
            Publish = instance.Publish,
            Observer = instance.Metrics,
        };

        // All members must evict the same entry from a full queue, and Rust members would choose a different one.
        var isBounded = capacity is not (null or ulong.MaxValue);
        return new CollectionMachine(
            signature, new CollectionSync(sync, replica, options), replica, isBounded, () => instance.Preference);
    }

    /// <summary>
    /// Throws the serializer's own error for an unsupported type. A static initializer would later wrap it in a less useful exception.
    /// </summary>
    private static void RequireSerializable<T>() => PostcardSerializer.Default.GetConverter<T>();

    private void RequireKey<T>(string name)
    {
        RequireSerializable<T>();
        if (KeyRules.FindProblem<T>() is { } reason)
            throw new MosaikConfigurationException(name, $"cannot be {typeof(T).Name}: {reason}. Keys are compared by "
                + "their serialized bytes");
        if (KeyRules.FindMutableMember<T>() is { } part)
            CollectionsLog.MutableKey(_logger, typeof(T).Name, part);
    }

    private PriorityForm PrioritiesOf<TPriority, TKey>(StoreId store, PriorityOrder order)
    {
        RequireSerializable<TPriority>();
        var name = typeof(TPriority).Name;
        if (order == PriorityOrder.ByComparer)
        {
            OptionCheck.Require(KeyRules.IsComparable<TPriority>(), nameof(PriorityOrder), $"is ByComparer, but {name} "
                + $"does not implement IComparable<{name}>");
            OptionCheck.Require(
                !KeyRules.ComparesByCulture(typeof(TPriority)), nameof(PriorityOrder),
                $"is ByComparer, but {name} compares strings using the current culture, which can differ between "
                    + "nodes. Use ByMembers");
            return new ComparedPriorityForm<TPriority>();
        }

        try
        {
            ByteOrders.Of<TPriority>();
        }
        catch (NotSupportedException e)
        {
            throw new MosaikConfigurationException("TPriority", $"cannot be ordered: {e.Message.TrimEnd('.')}");
        }

        if (order == PriorityOrder.Unspecified && KeyRules.FindComparableType<TPriority>() is { } priority)
            CollectionsLog.PriorityComparerUnused(_logger, store, priority.Name);
        if (order == PriorityOrder.Unspecified && KeyRules.FindComparableType<TKey>() is { } key)
            CollectionsLog.KeyComparerUnused(_logger, store, key.Name);
        return PriorityForm<TPriority>.Instance;
    }
}
