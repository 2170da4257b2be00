using Microsoft.Extensions.Logging;
using Mosaik.Codecs.Decoding;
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
using Mosaik.Services.Driver;
using Mosaik.Streams;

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
    private readonly NetworkStreams _streams;
    private readonly GroupsContext _context;
    private readonly ILogger _logger;
    private readonly WireNameResolver _names;

    internal NetworkCollections(ServiceRegistry services, NetworkStreams streams, ILogger logger)
    {
        (Services, _streams, _context, _logger) = (services, streams, services.Groups.Context, logger);
        Decoded = new DecodedValues(_context.Memory.HeapLimit / 16);
        _names = new WireNameResolver(logger);
    }

    internal GroupsContext Context => _context;

    internal ServiceRegistry Services { get; }

    /// <inheritdoc cref="DecodedValues"/>
    internal DecodedValues Decoded { get; }

    /// <summary>
    /// Returns the local content of the open collection with the given name, or null if there is none. If a migration's source and target
    /// have the same name, the target is returned.
    /// </summary>
    /// <exception cref="MosaikException">The collection cannot be read on this node.</exception>
    internal (ItemTable Table, CollectionState State, bool IsOnline)? Browse(StoreId store) =>
        Services.List<CollectionInstance>().Where(open => open.StoreId == store).MaxBy(static open => open.Gate is not null) is { } instance
            ? (instance.Table.Value, instance.Read(), instance.Group.IsOnline)
            : null;

    /// <inheritdoc cref="ICustomMachine.CreateScratch"/>
    private static Func<byte[], int> CreateScratch(CollectionCore core) => command =>
    {
        core.Apply(command);
        return core.Count;
    };

    // Callers pass either createCore (ordinary collections) or createMachine (data types with a custom state machine).
    private CollectionHandle Open(
        CollectionKind kind, StoreId store, CollectionOptions? options, bool isWriter, Func<CollectionCore>? createCore, Type[] types, ValueCodec? values,
        (string Role, LayoutUse Use, PostcardConverter Converter)[] keys, MigrationPlan plan, Func<CollectionInstance, UniqueId, ICustomMachine>? createMachine = null)
    {
        (options ??= new CollectionOptions()).Validate();
        options = options with { Safety = kind.GroupOptionsOf($"{store:N}", options, _context.DefaultSafety).Safety };
        kind = kind with { Options = options };
        var names = options.TypeNames ?? NamesOf(types, values);
        var (definition, baseId) = (new ServiceDefinition(kind, store, types, names), kind.BaseIdOf(store, names, options));
        LeadershipPreference? preference = isWriter && options is { Preference.IsObserver: false, Role: not GroupRole.Learner } ? options.Preference : null;
        var group = new GroupOptions(options)
        {
            Role = options.Safety.Digest is null ? null : preference is null ? GroupRole.Learner : GroupRole.Voter,
            MaxCommandBytes = RaftWire.MaxCommand, // each handle enforces its own limit
            RejoinTimeout = options.RejoinTimeout,
        };
        var migrationHandles = options.Migration is { } declared ? OpenMigration(declared, store, baseId, options, plan, preference is not null) : null;
        try
        {
            return new CollectionHandle(this, Services.Open(definition, group, Create, Share), options, preference);
        }
        finally
        {
            CloseUnused(migrationHandles);
        }

        CollectionInstance Create(GroupOptions groupOptions)
        {
            var (id, signature) = (GroupIdentity.WithSafety(baseId, options.Safety), kind.SignatureOf(store, names));
            var instance = new CollectionInstance(definition, options)
            {
                Values = values,
                CreateCore = createCore,
                RejectsEarlyReads = _context.Policy.RejectsEarlyReads && !options.AllowsEarlyReads,
                Table = new(() => new([.. names.Select((name, i) => (kind.Roles[i], name, i < keys.Length ? keys[i].Converter : values?.Converter))])),
                Gate = migrationHandles is null ? null : new MigrationGate(store, _context),
                Metrics = new CollectionMetrics(_context.Meter, _logger, _context.NetworkId, id, kind.Name, store.Name),
            };
            instance.Merger = new Merger(instance, _context, _logger);
            instance.Barrier = new ReadBarrier(instance, _context);
            instance.CountWriter(preference, 1);
            IStateMachine<byte[], Unit, Unit, bool>? machine = instance.Custom = createMachine?.Invoke(instance, signature);
            machine ??= CreateMachine(instance, createCore!, signature, kind.SyncSignatureOf(names), kind.Capacity); // no custom machine, so createCore is set
            instance.Group = Services.Groups.Join(GroupKey.FromName(store), machine, groupOptions with { Layouts = LayoutsOf(keys, values), Service = instance });
            instance.Warnings = new OfflineWarnings(instance, _logger, _context);
            instance.Merger.Start();
            instance.Custom?.Start();
            if (migrationHandles is not null && options.Migration is { } migration)
            {
                var copier = new MigrationCopier(instance, migration, plan, () => instance.Custom?.CreateScratch() ?? CreateScratch(createCore!())); // no custom machine, so createCore is set
                (instance.Migrator, migrationHandles) = (new Migrator(instance, migrationHandles, copier, _context, _logger), null);
            }

            CollectionsLog.Opened(_logger, kind.Name, store, WireNames.ForDisplay(string.Join(", ", names)), id);
            return instance;
        }

        void Share(CollectionInstance instance)
        {
            OptionCheck.Require(
                migrationHandles is null || instance.Migrator is not null, nameof(options.Migration), $"must be set on the first handle of {store:N} that this node opens");
            if (migrationHandles is not null && instance.Migrator?.TryUpgradeToWriter(migrationHandles) is true)
                migrationHandles = null;
            if (options.Sync != instance.Options.Sync || !Equals(values?.Format, instance.Values?.Format))
                CollectionsLog.OpenedAgain(_logger, store);
            instance.CountWriter(preference, 1);
            if (group.Role == GroupRole.Voter)
                instance.Group.BecomeVoter(); // an earlier handle may have joined as a learner
        }
    }

    private CollectionMachine CreateMachine(
        CollectionInstance instance, Func<CollectionCore> createCore, UniqueId signature, UniqueId sync, ulong? capacity)
    {
        const int MaxRequestAgeInTtls = 10;
        var options = instance.Options.Sync;
        var replica = new Replica(createCore(), _context.LocalId, _context.TimeProvider.GetUtcNow, MaxRequestAgeInTtls * options.SnapshotTtl)
        {
            History = instance.Options is { Safety.Digest: null, IsPlain: false }
                ? new History(createCore, _context.LocalId, options, instance.Merger.Run) { Observer = instance.Options.Observer }
                : null,
            Publish = instance.Publish,
            Observer = instance.Metrics,
        };

        // A bounded queue excludes Rust members: all members must evict the same entry when it is full, and Rust uses a different order.
        var isBounded = capacity is not (null or ulong.MaxValue);
        return new CollectionMachine(
            signature, new CollectionSync(sync, replica, options), replica, isBounded, () => instance.Preference);
    }

    /// <summary>
    /// Throws if a type is not serializable. Without this early check, the error would surface later in a static initializer, wrapped in a
    /// less useful exception.
    /// </summary>
    private static void RequireSerializable<T>() => PostcardSerializer.Default.GetConverter<T>();

    private void RequireKey<T>(string name)
    {
        RequireSerializable<T>();
        if (KeyRules.FindProblem<T>() is { } reason)
            throw new MosaikConfigurationException(name, $"cannot be {typeof(T).DisplayName()}: {reason}. Keys are compared by "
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
