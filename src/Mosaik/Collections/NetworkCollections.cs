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
    private const int HeapToDecodedCacheRatio = 16;

    private readonly NetworkStreams _streams;
    private readonly GroupsContext _context;
    private readonly ILogger _logger;
    private readonly WireNameResolver _nameResolver;

    internal NetworkCollections(ServiceRegistry services, NetworkStreams streams, ILogger logger)
    {
        (Services, _streams, _context, _logger) = (services, streams, services.Groups.Context, logger);
        DecodedCache = new DecodedValueCache(_context.Memory.HeapLimit / HeapToDecodedCacheRatio);
        _nameResolver = new WireNameResolver(logger);
        streams.MessageScopes = _context.Policy.UsesReadYourWrites ? new MessageReadScopes(this) : null;
    }

    internal GroupsContext Context => _context;

    internal ServiceRegistry Services { get; }

    /// <inheritdoc cref="DecodedValueCache"/>
    internal DecodedValueCache DecodedCache { get; }

    /// <summary>
    /// Returns the local content of the open collection with the given name, or null if there is none. While an old collection is migrated
    /// to a new one with the same name, the new one is returned.
    /// </summary>
    /// <exception cref="MosaikException">The collection cannot be read on this node.</exception>
    internal (ItemRenderer Table, CollectionState State, bool IsOnline)? Browse(StoreId store) =>
        FindForBrowsing(store) is { } instance ? (instance.Renderer.Value, instance.ReadState(), instance.Group.IsOnline) : null;

    internal CollectionInstance? FindForBrowsing(StoreId store) => Services.GetInstances<CollectionInstance>()
        .Where(collection => collection.StoreId == store)
        .MaxBy(static collection => collection.MigrationGate is not null); // true only for the new collection

    /// <summary>
    /// Waits until every open collection that affects readiness has all writes that were acknowledged before the call. Returns null if they
    /// do, and otherwise describes a collection that has not caught up within the timeout.
    /// </summary>
    internal async Task<string?> CatchUpAllAsync(TimeSpan timeout, CancellationToken cancellationToken)
    {
        var instances = Services.GetInstances<CollectionInstance>().FindAll(static instance => instance.Group.Readiness.AffectsReadiness);
        var failures = await Task.WhenAll(instances.Select(CatchUpAsync)).ConfigureAwait(false);
        return Array.Find(failures, static failure => failure is not null);

        async Task<string?> CatchUpAsync(CollectionInstance instance)
        {
            try
            {
                await instance.ReadBarrier.WaitAsync(timeout, cancellationToken).ConfigureAwait(false);
                return null;
            }
            catch (MosaikException error)
            {
                return instance.HandleCount == 0 ? null : error.Message; // the application no longer reads a collection that it has closed
            }
        }
    }

    /// <summary>Opens a handle. The first handle creates this node's replica and joins its Raft group. Later handles share the replica.</summary>
    /// <param name="kind">The kind of collection, such as a map or a set.</param>
    /// <param name="store">The collection's name.</param>
    /// <param name="options">The options, or null for the defaults.</param>
    /// <param name="isWriter">Whether the handle can write.</param>
    /// <param name="createCore">Creates the data structure that applies commands. Required without <paramref name="createMachine"/>.</param>
    /// <param name="types">The collection's type arguments.</param>
    /// <param name="valueCodec">Serializes the values, or is null if the items have none.</param>
    /// <param name="keyParts">The fields of an item that precede its value. <c>Role</c> is a field's name, such as "priority" or "key".</param>
    /// <param name="migrationPlan">Turns the items of an older collection into commands, if the options request a migration.</param>
    /// <param name="createMachine">Creates the state machine of a data type that has its own, such as a table.</param>
    /// <param name="reopen">Opens the same kind of reader with other options, so that a reader can adopt its writers' settings.</param>
    /// <param name="formats">Changes the format of the values; null if it is fixed.</param>
    /// <param name="createCheck">Creates the check of the commands; null if the types need none.</param>
    private CollectionHandleContext Open(
        CollectionKind kind, StoreId store, CollectionOptions? options, bool isWriter, Func<CollectionCore>? createCore, Type[] types,
        ValueCodec? valueCodec, (string Role, LayoutUse Use, PostcardConverter Converter)[] keyParts, MigrationPlan migrationPlan,
        Func<CollectionInstance, UniqueId, ICustomStateMachine>? createMachine = null, Func<CollectionOptions, CollectionHandleContext>? reopen = null,
        CollectionFormatSwitch? formats = null, Func<CollectionState, CommandCheck>? createCheck = null)
    {
        // Resolve the options and the collection's identity.
        options ??= new CollectionOptions();
        options.Validate();
        var adoption = isWriter || reopen is null ? null : CreateAdoption(kind, store, options.RequestedOptions ?? options, types, valueCodec, reopen);
        options = options with { Safety = kind.CreateGroupOptions($"{store:N}", options, _context.DefaultSafety).Safety };
        kind = kind with { Options = options };
        var typeNames = options.TypeNames ?? GetTypeNames(types, valueCodec?.Format);
        var definition = new ServiceDefinition(kind, store, types, typeNames);
        var idWithoutSafety = kind.ComputeBaseId(store, typeNames, options);

        // Choose this node's Raft role. In a collection with a quorum, only a writer can vote and lead.
        var mayLead = isWriter && options is { Preference.IsObserver: false, Role: not GroupRole.Learner }
            && !(_context.IsLearner && options.Safety.VoterCount > 0);
        LeadershipPreference? writerPreference = mayLead ? options.Preference : null;
        var role = mayLead ? GroupRole.Voter : GroupRole.Learner;
        var usesQuorum = options.Safety.Digest is not null; // only Safety.Available has no digest
        if (usesQuorum && !options.AllowsEarlyReads)
            ThrowIfRequestsLackScopes(store);
        var requestedGroupOptions = new GroupOptions(options)
        {
            Role = usesQuorum ? role : null,
            MaxCommandBytes = RaftWire.MaxCommandBytes, // each handle enforces its own limit
            RejoinTimeout = options.RejoinTimeout,
            IsReader = !isWriter,
        };

        // A migration fills this collection from an older one. It opens that collection, and a replicated value that records its progress.
        migrationPlan = createCheck is null ? migrationPlan : migrationPlan.WithCheck(createCheck);
        var migrationHandles = options.Migration is { } declaredMigration
            ? OpenMigration(declaredMigration, store, idWithoutSafety, options, migrationPlan, mayLead)
            : null;
        try
        {
            var sharedInstance = Services.Open(definition, requestedGroupOptions, CreateInstance, AttachToExistingInstance);
            return new CollectionHandleContext(this, sharedInstance, options, writerPreference) { CreateCheck = createCheck };
        }
        finally
        {
            DisposeInBackground(migrationHandles); // null if a Migrator has taken ownership
        }

        CollectionInstance CreateInstance(GroupOptions groupOptions)
        {
            var id = GroupIdentity.WithSafety(idWithoutSafety, options.Safety);
            var signature = kind.ComputeSignature(store, typeNames); // the state machine's contribution to the group id
            var instance = new CollectionInstance(definition, options)
            {
                Services = Services,
                Adoption = adoption,
                RejectsEarlyReads = !_context.Policy.AllowsEarlyReads && !options.AllowsEarlyReads,
                Renderer = CreateRenderer(typeNames, valueCodec),
                Metrics = new CollectionMetrics(_context.Meter, _logger, _context.NetworkId, id, kind.Name, store.Name),
            };
            instance.View = new CollectionView(instance, store)
            {
                Codec = valueCodec,
                MigrationGate = migrationHandles is null ? null : new MigrationGate(store, _context), // delays calls during the migration
            };
            instance.CreateCore = createCore is null ? null : () =>
            {
                var core = createCore();
                core.ValueNormalizer = instance.View.Codec?.ComparisonNormalizer;
                return core;
            };
            instance.Merger = new Merger(instance, _context, _logger);
            instance.ReadBarrier = new ReadBarrier(instance, _context);
            instance.AdjustWriterCount(writerPreference, 1);

            // Create the state machine (from createMachine, or else from createCore), and join the group.
            instance.CustomStateMachine = createMachine?.Invoke(instance, signature);
            IStateMachine<byte[], Unit, Unit, bool>? machine = instance.CustomStateMachine;
            machine ??= CreateMachine(instance, instance.CreateCore!, signature, kind.ComputeSyncSignature(typeNames), kind.Capacity, formats); // createCore is set
            formats?.PrepareCollection = codec => (CreateLayouts(keyParts, codec), () => UseCodec(instance, codec));
            var joinOptions = groupOptions with
            {
                Layouts = CreateLayouts(keyParts, valueCodec),
                OwningService = instance,
                FormatSwitch = formats,
                RunConversionSource = reopen is null || !usesQuorum ? null : () => new RunningSource(reopen(options with
                {
                    Safety = Safety.Available,
                    Format = instance.View.Codec?.Format,
                    Migration = null,
                    AffectsReadiness = false,
                    KeepsSettings = true,
                })),
            };
            instance.Group = Services.Groups.Join(GroupKey.FromName(store), machine, joinOptions);

            // Start the background work: warnings, merging after a network partition, and the migration.
            instance.Warnings = new OfflineWarnings(instance, _logger, _context);
            instance.Merger.Start();
            instance.CustomStateMachine?.Start();
            if (migrationHandles is not null && options.Migration is { } migration && instance.MigrationGate is { } gate)
            {
                instance.Migrator = new Migrator(new MigrationTarget(instance.View, gate, migrationPlan), migrationHandles, migration, _context, _logger);
                migrationHandles = null;
            }

            CollectionsLog.Opened(_logger, kind.Name, store, WireNames.FormatForDisplay(string.Join(", ", typeNames)), id);
            return instance;
        }

        Lazy<ItemRenderer> CreateRenderer(string[] names, ValueCodec? codec) =>
            new(() => new([.. names.Select((name, part) => (kind.Roles[part], name, part < keyParts.Length ? keyParts[part].Converter : codec?.Converter))]));

        void UseCodec(CollectionInstance instance, ValueCodec codec)
        {
            var names = GetTypeNames(types, codec.Format);
            (instance.Definition, instance.Renderer, instance.View.Codec) = (definition with { WireNames = names }, CreateRenderer(names, codec), codec);
        }

        void AttachToExistingInstance(CollectionInstance instance)
        {
            if (isWriter && instance.Group.Options is { IsReader: true } readerOptions) // the node's policy has only admitted a reader
                _ = _context.Policy.PrepareGroup?.Invoke(readerOptions with { IsReader = false });
            OptionCheck.Require(
                migrationHandles is null || instance.Migrator is not null, nameof(options.Migration),
                $"must be set on the first handle of {store:N} that this node opens");
            if (migrationHandles is not null && instance.Migrator?.TryUpgradeToWriter(migrationHandles) is true)
                migrationHandles = null;
            if (options.Sync != instance.Options.Sync || (formats is null && !Equals(valueCodec?.Format, instance.View.Codec?.Format)))
                CollectionsLog.ReopenedWithDifferentOptions(_logger, store);
            if (instance.Adoption?.IsEquivalentTo(adoption) == false)
                instance.Adoption = null; // this handle needs the settings as they are
            instance.AdjustWriterCount(writerPreference, 1);
            if (requestedGroupOptions.Role == GroupRole.Voter)
                instance.Group.BecomeVoter(); // an earlier handle may have joined as a learner
        }
    }

    // The node's format is only a default for what it writes. Replicas is a choice, because it promises that the node's data has a quorum.
    private ReaderAdoption? CreateAdoption(
        CollectionKind kind, StoreId store, CollectionOptions options, Type[] types, ValueCodec? valueCodec, Func<CollectionOptions, CollectionHandleContext> reopen)
    {
        var nodeSafety = _context.DefaultSafety == Safety.Available || _context.DefaultSafety == Safety.ThisMachine ? null : _context.DefaultSafety;
        var safety = options.ExplicitSafety ?? nodeSafety;
        DatumFormat?[] formats = valueCodec is null || options.Format is not null
            ? [options.Format]
            : [.. new[] { _context.DefaultFormat, DatumFormat.Postcard, JsonFormat.Adopted }.DistinctBy(static format => format.Name, StringComparer.Ordinal)];
        if ((safety is not null && formats.Length == 1) || options is not { Migration: null, KeepsSettings: false, AllowEmptyStart: false, DisablesExtensions: false })
            return null;
        return new ReaderAdoption(
            options, formats, safety, format => (kind with { Options = options }).ComputeBaseId(store, GetTypeNames(types, format), options), reopen);
    }

    private CollectionMachine CreateMachine(
        CollectionInstance instance, Func<CollectionCore> createCore, UniqueId signature, UniqueId syncSignature, ulong? capacity, CollectionFormatSwitch? formats)
    {
        const int MaxRequestAgeInTtls = 10; // a lagging member's snapshot request is ignored once it is this many times SnapshotTtl old
        var options = instance.Options.Sync;
        var replica = new Replica(createCore(), _context.LocalId, _context.TimeProvider.GetUtcNow, MaxRequestAgeInTtls * options.SnapshotTtl)
        {
            // Without a quorum (no Safety.Digest), both sides of a partition accept writes, which must be merged afterwards.
            MergeHistory = instance.Options is { Safety.Digest: null, DisablesExtensions: false }
                ? new MergeHistory(createCore, _context.LocalId, options, instance.Merger.StartMerge) { Observer = instance.Options.HistoryObserver }
                : null,
            Publish = instance.View.Publish,
            Observer = instance.Metrics,
        };

        formats?.Core = replica.Core;

        // Nodes that run Rust mosaik cannot join a bounded priority queue, because they would evict a different entry when it is full.
        var isBounded = capacity is not (null or ulong.MaxValue);
        return new CollectionMachine(
            signature, new CollectionSync(syncSignature, replica, options), replica, isBounded, () => instance.Preference);
    }

    /// <summary>
    /// Throws if a type is not serializable. Without this early check, the error would surface later in a static initializer, wrapped in a
    /// less useful exception.
    /// </summary>
    private static void RequireSerializable<T>() => PostcardSerializer.Default.GetConverter<T>();

    private void ValidateKeyType<T>(string name)
    {
        RequireSerializable<T>();
        if (KeyRules.FindProblem<T>() is { } reason)
            throw new MosaikConfigurationException(name, $"cannot be {typeof(T).GetDisplayName()}: {reason}. Keys are compared by "
                + "their serialized bytes");
        if (_context.Policy.AllowsSharedValues && KeyRules.FindMutableMember<T>() is { } mutableMember)
            CollectionsLog.MutableKey(_logger, typeof(T).Name, mutableMember);
    }

    private static (PriorityOrdering Ordering, Func<CollectionState, Func<ReadOnlyMemory<byte>, string?>>? CreateCheck) CreatePriorityOrdering<TPriority>(PriorityOrder order)
    {
        RequireSerializable<TPriority>();
        var name = typeof(TPriority).Name;
        if (order == PriorityOrder.ByComparer)
        {
            OptionCheck.Require(KeyRules.IsComparable<TPriority>(), nameof(PriorityOrder), $"is ByComparer, but {name} "
                + $"does not implement IComparable<{name}>");
            OptionCheck.Require(
                !KeyRules.HasCultureSensitiveComparer(typeof(TPriority)), nameof(PriorityOrder),
                $"is ByComparer, but {name} compares strings using the current culture, which can differ between "
                    + "nodes. Use ByMembers");
            return (new ComparerPriorityOrdering<TPriority>(), null);
        }

        try
        {
            // This call comes first, because the static initializer of the ordering would wrap the exception.
            var createCheck = PriorityCheck<TPriority>.CreateFactory(obeysComparers: order == PriorityOrder.Unspecified);
            return (PriorityOrdering<TPriority>.Instance, createCheck);
        }
        catch (NotSupportedException e)
        {
            throw new MosaikConfigurationException("TPriority", $"cannot be ordered: {e.Message.TrimEnd('.')}");
        }
    }
}
