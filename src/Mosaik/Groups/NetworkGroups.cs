using Mosaik.Discovery;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Clocks;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Driver.Migrating;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups;

/// <summary>Joins Raft groups on a node, through <c>network.Groups</c>. This class is thread-safe.</summary>
/// <remarks>
/// Joining validates the options and derives the group id from the key, the options and the state machine. The first join of an id starts
/// the group on this node. Later joins only add handles, and disposing the last handle leaves the group. The node's peer entry (the record
/// that it gossips) lists its groups and is updated atomically with each join and leave, so a concurrently rejoined group stays listed.
/// </remarks>
public sealed partial class NetworkGroups
{
    private readonly Lock _lock = new();
    private readonly Dictionary<GroupId, GroupInstance> _groups = [];
    private readonly List<Task> _leaveTasks = [];
    private readonly WireNameResolver _wireNames;
    private bool _isStopped;

    internal NetworkGroups(GroupsContext context)
    {
        Context = context;
        FirstJoined = new Completion(context.Scheduler);
        _wireNames = new WireNameResolver(context.Logger);
    }

    /// <summary>
    /// Gets the safety of groups and collections that specify none: <see cref="Safety.Majority(int)"/> if <c>Replicas</c> is set, and
    /// otherwise <see cref="Safety.Available"/>.
    /// </summary>
    public Safety DefaultSafety => Context.DefaultSafety;

    internal GroupsContext Context { get; }

    internal Completion FirstJoined { get; }

    internal GroupDriver[] Drivers
    {
        get
        {
            lock (_lock)
                return [.. _groups.Values.Select(static group => group.Driver)];
        }
    }

    /// <summary>
    /// Joins a group with a state machine instance. If committed entries must be rolled back, the instance can be
    /// rebuilt only if it implements <see cref="IResettable"/>. Otherwise, use the overload that takes a factory.
    /// </summary>
    /// <example>
    /// <code>
    /// await using var counter = network.Groups.Join(GroupKey.Parse(secret), new Counter());
    /// await counter.When.Online();
    /// await counter.ExecuteAsync(3);                      // applied on every member
    /// long value = await counter.QueryAsync(default);
    /// </code>
    /// </example>
    /// <param name="key">The group's key.</param>
    /// <param name="machine">The state machine, in its initial state. The group owns it after the call.</param>
    /// <param name="options">The group's options, or null for the defaults.</param>
    /// <typeparam name="TCommand">The type of the commands that change the state.</typeparam>
    /// <typeparam name="TQuery">The type of the queries.</typeparam>
    /// <typeparam name="TResult">The type of the query results.</typeparam>
    /// <returns>
    /// A handle to the group. The method returns immediately, and the node joins in the background. If the node is
    /// already a member, it returns another handle to the same group and ignores the new state machine and any
    /// differing options.
    /// </returns>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid, or this node has already joined the group with a different state machine type.
    /// </exception>
    /// <exception cref="NetworkClosedException">The node is stopping.</exception>
    public Group<TCommand, TQuery, TResult> Join<TCommand, TQuery, TResult>(
        GroupKey key, IStateMachine<TCommand, TQuery, TResult> machine, GroupOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(machine);
        var adapter = new StateMachineAdapter<TCommand, TQuery, TResult>(machine, factory: null);
        return new(this, Acquire(key, machine, adapter, options));
    }

    /// <summary>
    /// Joins a group with a state machine factory, so that the state machine can be rebuilt after a rollback.
    /// </summary>
    /// <param name="key">The group's key.</param>
    /// <param name="machineFactory">
    /// Creates a state machine in its initial state. It is called immediately, again for a rebuild after a rollback, and
    /// before a handwritten snapshot replaces an existing state.
    /// </param>
    /// <param name="options">The group's options, or null for the defaults.</param>
    /// <typeparam name="TCommand">The type of the commands that change the state.</typeparam>
    /// <typeparam name="TQuery">The type of the queries.</typeparam>
    /// <typeparam name="TResult">The type of the query results.</typeparam>
    /// <returns>A handle to the group.</returns>
    /// <exception cref="MosaikConfigurationException">
    /// An option is invalid, or this node has already joined the group with a different state machine type.
    /// </exception>
    /// <exception cref="NetworkClosedException">The node is stopping.</exception>
    public Group<TCommand, TQuery, TResult> Join<TCommand, TQuery, TResult>(
        GroupKey key, Func<IStateMachine<TCommand, TQuery, TResult>> machineFactory, GroupOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(machineFactory);
        var machine = machineFactory() ?? throw new ArgumentException("The state machine factory returned null.", nameof(machineFactory));
        var adapter = new StateMachineAdapter<TCommand, TQuery, TResult>(machine, machineFactory);
        return new(this, Acquire(key, machine, adapter, options));
    }

    /// <summary>Joins a group with a state machine that replies to commands.</summary>
    /// <typeparam name="TCommand">The type of the commands that change the state.</typeparam>
    /// <typeparam name="TQuery">The type of the queries.</typeparam>
    /// <typeparam name="TResult">The type of the query results.</typeparam>
    /// <typeparam name="TReply">The type of the replies to commands.</typeparam>
    /// <inheritdoc cref="Join{TCommand, TQuery, TResult}(GroupKey, IStateMachine{TCommand, TQuery, TResult}, GroupOptions)"/>
    public Group<TCommand, TQuery, TResult, TReply> Join<TCommand, TQuery, TResult, TReply>(
        GroupKey key, IStateMachine<TCommand, TQuery, TResult, TReply> machine, GroupOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(machine);
        var adapter = new ReplyingStateMachineAdapter<TCommand, TQuery, TResult, TReply>(machine, factory: null);
        return new(this, Acquire(key, machine, adapter, options));
    }

    /// <summary>Joins a group with a factory for a state machine that replies to commands.</summary>
    /// <typeparam name="TCommand">The type of the commands that change the state.</typeparam>
    /// <typeparam name="TQuery">The type of the queries.</typeparam>
    /// <typeparam name="TResult">The type of the query results.</typeparam>
    /// <typeparam name="TReply">The type of the replies to commands.</typeparam>
    /// <inheritdoc cref="Join{TCommand, TQuery, TResult}(GroupKey, Func{IStateMachine{TCommand, TQuery, TResult}}, GroupOptions)"/>
    public Group<TCommand, TQuery, TResult, TReply> Join<TCommand, TQuery, TResult, TReply>(
        GroupKey key, Func<IStateMachine<TCommand, TQuery, TResult, TReply>> machineFactory, GroupOptions? options = null)
    {
        ArgumentNullException.ThrowIfNull(machineFactory);
        var machine = machineFactory() ?? throw new ArgumentException("The state machine factory returned null.", nameof(machineFactory));
        var adapter = new ReplyingStateMachineAdapter<TCommand, TQuery, TResult, TReply>(machine, machineFactory);
        return new(this, Acquire(key, machine, adapter, options));
    }

    /// <summary>Joins a group without state, for leader election only.</summary>
    /// <param name="key">The group's key.</param>
    /// <param name="options">The group's options, or null for the defaults.</param>
    /// <returns>A handle to the group.</returns>
    /// <exception cref="MosaikConfigurationException">An option is invalid.</exception>
    /// <exception cref="NetworkClosedException">The node is stopping.</exception>
    public Group<Unit, Unit, Unit> Join(GroupKey key, GroupOptions? options = null) => Join(key, new NoOp(), options);

    internal GroupDriver? Find(GroupId group) => Context.Definitions.Find(group);

    /// <summary>Finds the group that has an id because it has adopted that id's format.</summary>
    internal GroupInstance? FindAdopted(GroupId id)
    {
        lock (_lock)
        {
            return Context.Definitions.FindConfiguredId(id) is { } configuredId && _groups.GetValueOrDefault(configuredId) is { } group
                && group.Driver.Context.Definition.Id == id ? group : null;
        }
    }

    /// <summary>Makes all groups re-read node-wide state: whether a seed peer has responded, or another process uses this node's id.</summary>
    internal void WakeAll()
    {
        foreach (var driver in Drivers)
            driver.Loop.Wake();
    }

    /// <summary>Releases a handle, and leaves the group if it was the last one.</summary>
    internal async ValueTask ReleaseAsync(GroupInstance instance)
    {
        if (instance.Driver.Context.Outbox is { } outbox)
        {
            lock (_lock)
            {
                if (instance.HandleCount > 1)
                {
                    instance.HandleCount--;
                    return;
                }
            }

            await outbox.PrepareToLeaveAsync().ConfigureAwait(false); // the handle still counts, so another caller can join in the meantime
        }

        lock (_lock)
        {
            if (--instance.HandleCount > 0)
                return;
            Context.Discovery.Driver.Readiness.Remove(instance.Readiness);
            RemoveUnderLock(instance, isGraceful: true);
        }

        await instance.Driver.StopAsync(isGraceful: true).ConfigureAwait(false); // waits for the stop started above
    }

    /// <summary>
    /// Lets other members replace this node as a Raft voter before the node stops. The .NET host uses this method when it allows more time
    /// for shutdown than the node's own shutdown timeout.
    /// </summary>
    internal async Task HandOverVotesAsync(TimeSpan timeout)
    {
        await BeforeLeaving().ConfigureAwait(false);
        await Task.WhenAll(Drivers.Select(driver => driver.HandOverVoteAsync(timeout))).ConfigureAwait(false);
    }

    /// <summary>
    /// A callback that performs the final writes of a graceful shutdown. It must be idempotent. It runs before the voter roles are handed
    /// over, because the handover rejects new calls.
    /// </summary>
    internal Func<Task> BeforeLeaving { get; set; } = static () => Task.CompletedTask;

    /// <summary>Leaves all groups, and also waits for leave operations that are already in progress. May be called more than once.</summary>
    internal async ValueTask StopAsync(bool isGraceful)
    {
        Task[] leaveTasks;
        lock (_lock)
        {
            _isStopped = true;
            Context.Definitions.Stop();
            foreach (var instance in _groups.Values.ToArray())
                RemoveUnderLock(instance, isGraceful);
            leaveTasks = [.. _leaveTasks, Task.CompletedTask]; // gives each caller a separate task, as GroupShutdown.BeginLeaving does
        }

        await Task.WhenAll(leaveTasks).ConfigureAwait(false);
    }

    /// <summary>Lists the arguments that a second join ignores. Any state machine but <see cref="NoOp"/> is listed, as it may have state.</summary>
    private static List<string> GetIgnoredArguments(Type machineType, GroupOptions first, GroupOptions second)
    {
        List<string> names = machineType == typeof(NoOp) ? [] : ["the state machine"];
        if (first.Consensus != second.Consensus)
            names.Add(nameof(GroupOptions.Consensus));
        if (first with { Consensus = second.Consensus, Tickets = second.Tickets, Name = second.Name, Format = second.Format } != second)
            names.Add("other options"); // a difference in anything but the four properties above
        return names;
    }

    private static string GetLabel(object machine, DatumFormat format, GroupOptions options) =>
        options.Label ?? (format.IsPostcard ? machine.GetType().Name : $"{machine.GetType().Name} ({format})");

    /// <summary>Adds a handle to a group, and joins the group if necessary.</summary>
    private GroupInstance<TCommand, TQuery, TResult> Acquire<TCommand, TQuery, TResult>(
        GroupKey key, IStateMachine<TCommand, TQuery, TResult> machine, StateMachineAdapter<TCommand, TQuery, TResult> adapter, GroupOptions? options)
    {
        ArgumentNullException.ThrowIfNull(key);
        options ??= new GroupOptions();
        if (key.GroupName is { } name && !options.IsHosted) // identifies the group as a host does, so that a differing option is a conflict
            options = options with { IsHosted = true, Name = options.Name ?? (RecentNames.IsValidName(name) ? name : null) };
        if (options.Migration is not null)
            options = options with { ConflictFix = $"{GroupMigration.SourceMismatchFix}, or set AllowEmptyStart if that data is obsolete or unrelated" };
        options = ResolveOptions(options, machine);
        OptionCheck.Require(options.Secret is null || !key.IsSecret, nameof(options.Secret), "must not be set for a group that has its own key");
        var callerKey = key;
        if (options.Secret is not null || options.Collection is not null)
        {
            // Here the caller's key is only a public name, whose bytes are in key.Secret. Derive the real key from it and options.Secret.
            options = options with { KeyName = (StoreId)key.Secret };
            key = GroupKey.FromName(key.Secret, options.Secret);
        }

        if (options.AnnouncedRole == GroupRole.Voter && machine.Preference.IsObserver) // an observer never leads
            throw new MosaikConfigurationException(nameof(GroupOptions.Role), "must be Learner for a state machine whose Preference is Observer");
        var sync = machine.StateSync;
        if (options.IsIdentifiedByKey && adapter.BuiltIn is null)
            throw new InvalidOperationException($"{machine.GetType().Name} is the state machine of a data type, so it must implement {nameof(IBuiltInMachine)}.");
        ValidateStateSync(machine, sync, hasOwnScheme: adapter.BuiltIn?.SyncSchemeFactory is not null);
        if (sync is SnapshotSync && (machine as ISnapshotable)?.TypedState?.Contract is { } stateContract)
        {
            Context.Initializers.Run(stateContract);
            SchemaLog.WarnIfOmitted(Context.Logger, JsonLayout.Extend(keyLayout: null, stateContract, GroupLayouts.MaxBytes));
        }

        var format = MachineFormat.GetEffectiveFormat(machine, options.Format ?? Context.DefaultFormat);
        var definition = Define(format);
        Context.CheckMachineData?.Invoke(definition, options);
        adapter.Outbox = Context.CreateOutbox?.Invoke(machine, options);
        var source = OpenMigrationSource(callerKey, machine, sync, options, adapter.Outbox?.Queues);
        try
        {
            // The format of existing data outranks the default, unless that data is the source of the migration.
            var sourceId = source?.Driver.Context.Definition.IdWithoutSafety;
            var hasFixedFormat = Context.IsFormatChosen || options is not { Format: null, DisablesExtensions: false } || adapter.BuiltIn is not null
                || MachineFormat.GetEffectiveFormat(machine, DatumFormat.Json()).IsPostcard;
            var choice = hasFixedFormat ? null : new FormatChoice(format, options.Safety, other => (Define(other).IdWithoutSafety, GetLabel(machine, other, options)));
            if (choice?.ChooseAtOpening(Context.Definitions.FindLocalGroups(definition.Family), sourceId) is { } storedFormat && storedFormat != format)
                (format, definition) = (storedFormat, Define(storedFormat));
            OptionCheck.Require(
                sourceId != definition.IdWithoutSafety, nameof(options.Migration),
                "has the group itself as its source. Give the new state machine a new Signature, or pass the earlier options to GroupMigration.From");
            adapter.Codecs = adapter.CreateCodecs(format).AttachTo(Context);
            if (format.IsPostcard) // with this format, the state machine's type name is part of the group id
                _wireNames.Resolve(machine.GetType());
            lock (_lock)
            {
                if (_isStopped)
                    throw new NetworkClosedException();
                if (_groups.TryGetValue(FindAdopted(definition.Id)?.Registration.Definition.Id ?? definition.Id, out var existing))
                    return AcquireExisting(existing, adapter, options);
                var instance = RegisterAndCreate(definition, options, registration => Create(key, registration, machine, adapter, options, sync, source, choice));
                source = null; // the new group owns it
                _groups[definition.Id] = instance;
                instance.HandleCount = 1;
                instance.Readiness = new GroupReadiness(Context, instance); // the group's part of the node's readiness probe
                Context.Discovery.Driver.Readiness.Add(instance.Readiness);
                instance.Driver.Status.Describe = instance.Readiness.DescribeState;
                instance.Driver.Status.Waits = new GroupWaits(Context, instance.Driver.Status);
                instance.Driver.Bonds.DescribeWaitsWith(instance.Driver.Status.Describe, instance.Driver.Status.Waits);
                adapter.Outbox?.Start(instance.Driver);
                instance.Driver.Start();
                Context.QuotaPort.OnGroupStarted();
                FirstJoined.TrySetResult();
                return instance;
            }
        }
        finally
        {
            ReleaseInBackground(source);
        }

        GroupDefinition Define(DatumFormat candidate) => CreateDefinition(key, callerKey, machine, candidate, options, sync);
    }

    private static void ValidateStateSync(object machine, IStateSync? sync, bool hasOwnScheme)
    {
        if (sync is LogReplaySync replay)
            replay.Validate();
        else if (sync is SnapshotSync snapshots && machine is ISnapshotable snapshotable)
        {
            snapshots.Validate();
            snapshotable.TypedState?.Validate();
        }
        else if (sync is SnapshotSync)
            throw new MosaikConfigurationException(
                "StateSync", $"is {nameof(SnapshotSync)}, so {machine.GetType().Name} must implement {nameof(ISnapshotable)}");
        else if (!hasOwnScheme)
            throw new MosaikConfigurationException(
                "StateSync", $"is {sync?.GetType().Name ?? "null"}, but must be {nameof(LogReplaySync)} or {nameof(SnapshotSync)}");
    }

    /// <summary>
    /// Computes two ids. The group id hashes all settings that members must share, so nodes that open "orders" with different safety modes
    /// get different groups. The family id omits such settings, so these nodes can see that they meant the same group, and report the conflict.
    /// <paramref name="key"/> is <paramref name="callerKey"/> combined with <c>options.Secret</c>, if there is one.
    /// </summary>
    private static GroupDefinition CreateDefinition<TCommand, TQuery, TResult>(
        GroupKey key, GroupKey callerKey, IStateMachine<TCommand, TQuery, TResult> machine, DatumFormat format, GroupOptions options, IStateSync sync)
    {
        // The signature is the state machine's version id. Deduplication and timestamps must match on all members, so they are hashed in.
        var signature = options.RepeatableCalls ? machine.Signature.Derive(CallEnvelope.Signature) : machine.Signature;
        if (options.AgreesOnTime)
            signature = signature.Derive(AgreedClock.Signature);

        // For built-in data types (IsIdentifiedByKey), different ticket validators are a conflict too, so the family id omits them.
        var familyBaseId = ComputeIdWithoutSafety(callerKey, machineName: "", options.IsIdentifiedByKey ? [] : options.Tickets);
        var family = GetFamilyId(callerKey, familyBaseId, machine.Signature, options);
        var idWithoutSafety = ComputeIdWithoutSafety(key, format.WireName, options.Tickets); // GroupDefinition adds the safety mode
        var isCollectionWithSecret = options is { Collection: not null, Secret: not null };
        return new GroupDefinition(idWithoutSafety, family, options.Safety, GroupDefinition.RemoveCollectionId(GetLabel(machine, format, options)))
        {
            AllowsEmptyStart = options.AllowEmptyStart,
            // Detects data that the collection stored before it was given a secret.
            FamilyWithoutSecret = isCollectionWithSecret ? GroupDefinition.GetCollectionFamily(callerKey) : default(UniqueId?),
        };

        // Safety.Available adds nothing to the hash. A null machineName keeps the state machine's own type name.
        GroupId ComputeIdWithoutSafety(GroupKey groupKey, string? machineName, IEnumerable<ITicketValidator> tickets)
        {
            var syncSignature = TransferStore.GetSignature(machine, MachineFormat.WithMachineName(sync, machineName));
            return GroupIdentity.ComputeId(groupKey, options.Consensus, signature, syncSignature, tickets, Safety.Available);
        }
    }

    private static UniqueId GetFamilyId(GroupKey key, GroupId familyBaseId, UniqueId signature, GroupOptions options)
    {
        if (options.Collection is not null) // one family per collection name and secret
            return GroupDefinition.GetCollectionFamily(GroupKey.FromName(key.Secret, options.Secret));
        if (options.IsHosted) // registered with the .NET host: one family per key and signature
            return GroupDefinition.GetHostedFamily(key, signature);
        return GroupDefinition.GetGroupFamily(familyBaseId); // ignores the safety mode, the secret, the format and the state machine's class name
    }

    /// <summary>Fills in the node's defaults, validates the options, and lets the node's policy adjust or reject them.</summary>
    private GroupOptions ResolveOptions<TCommand, TQuery, TResult>(GroupOptions options, IStateMachine<TCommand, TQuery, TResult> machine)
    {
        if (!options.IsSafetySet)
        {
            var defaultsToLearner = options.Role is null && DefaultSafety.VoterCount > 0 && machine.Preference.IsObserver;
            options = options with { Safety = DefaultSafety, Role = defaultsToLearner ? GroupRole.Learner : options.Role };
        }

        if (Context.IsLearner && options is { Safety.VoterCount: > 0, Role: null or GroupRole.Voter })
            options = options with { Role = GroupRole.Learner };

        // In the machine directory, the file lock replaces a quorum of any size. A learner joins the writers' group even if it stores nothing.
        if (DefaultSafety == Safety.ThisMachine && options.Safety is Safety.MajorityProfile && options.IsStored != false)
            options = options with { Safety = Safety.ThisMachine };
        else if (DefaultSafety == Safety.ThisMachine && options.Safety == DefaultSafety && options is { IsStored: false, Role: not GroupRole.Learner })
            options = options with { Safety = Safety.Available };

        var electionTimeout = options.ElectionTimeout ?? Context.Options.ElectionTimeout;
        if (options.Consensus is { InheritedElectionTimeout: null } consensus)
            options = options with { Consensus = consensus with { InheritedElectionTimeout = electionTimeout } };
        options.Validate();
        var adjustedOptions = Context.Policy.PrepareGroup?.Invoke(options);
        return ApplyNodeConstraints(adjustedOptions ?? options);
    }

    private bool IsPersisted(GroupOptions options) =>
        Context.Storage is not null && (options.IsStored ?? true) && (DefaultSafety != Safety.ThisMachine || options.Safety == Safety.ThisMachine);

    /// <summary>Validates and adjusts the options that depend on this node's id and data directory.</summary>
    private GroupOptions ApplyNodeConstraints(GroupOptions options)
    {
        if (options.IsStored == true && !IsPersisted(options))
            throw new MosaikConfigurationException(nameof(options.IsStored), "is true, so NetworkOptions.DataDirectory must be set");
        if (options.Safety is not Safety.StrictProfile)
            return options;
        if (!options.Safety.AllowsVoter(Context.LocalId))
            return options with { Role = GroupRole.Learner };
        return IsPersisted(options) ? options : throw new MosaikConfigurationException(
            nameof(options.Safety), "is Strict and lists this node as a voter, so the group must be persisted: set NetworkOptions.DataDirectory");
    }

    /// <summary>Announces a group in the local peer entry, and then creates it. In this order, no group is created if the entry is full.</summary>
    private T RegisterAndCreate<T>(GroupDefinition definition, GroupOptions options, Func<OpenGroupRegistration, T> create)
        where T : GroupInstance
    {
        var announcement = DefinitionDriver.CreateInitialAnnouncement(definition, options, isStored: IsPersisted(options));
        var registration = Context.Definitions.Add(definition, announcement);
        try
        {
            var instance = create(registration);
            registration.Driver = instance.Driver;
            return instance;
        }
        catch
        {
            Context.Definitions.Remove(registration);
            throw;
        }
    }

    private GroupInstance<TCommand, TQuery, TResult> AcquireExisting<TCommand, TQuery, TResult>(
        GroupInstance existing, StateMachineAdapter<TCommand, TQuery, TResult> adapter, GroupOptions options)
    {
        var machineType = adapter.MachineType;
        if (existing is not GroupInstance<TCommand, TQuery, TResult> typedInstance || existing.Driver.MachineType != machineType)
            throw new MosaikConfigurationException(
                "machine", $"is a {machineType.Name}, but this node has already joined the group with a {existing.Driver.MachineType?.Name}");
        if (adapter.HasReplies && !typedInstance.Machine.HasReplies)
            throw new MosaikConfigurationException(
                "machine", "replies to commands, but this node has already joined the group without replies; use the "
                    + "same Join overload in every call");
        var ignoredArguments = GetIgnoredArguments(machineType, existing.Options, options);
        if (ignoredArguments.Count > 0)
            GroupsLog.JoinedAgain(Context.Logger, existing.Id, string.Join(", ", ignoredArguments));
        existing.HandleCount++;
        return typedInstance;
    }

    private GroupInstance<TCommand, TQuery, TResult> Create<TCommand, TQuery, TResult>(
        GroupKey key, OpenGroupRegistration registration, IStateMachine<TCommand, TQuery, TResult> machine,
        StateMachineAdapter<TCommand, TQuery, TResult> adapter, GroupOptions options, IStateSync sync, IMigrationSource? source, FormatChoice? choice)
    {
        // The context holds the identity and settings that all components of the group share.
        var id = registration.Definition.Id;
        var typeName = machine.GetType().Name.Split('`')[0];
        var displayName = options.Collection is { } collection ? collection.Name : options.Name ?? typeName;
        if (displayName is not null)
            RecentNames.Assign(id, displayName);
        var context = new GroupContext(Context, key, registration.Definition, options, new GroupMetrics(Context.Meter, Context.NetworkId, id))
        {
            Outbox = adapter.Outbox,
            RequiresPeerExtensions = machine.RequiresExtendedPeers,
            Label = GetLabel(machine, adapter.Codecs.Format, options),

            // The family of a built-in data type already ignores the options, and a group without state has no data to lose.
            Variants = machine is NoOp || adapter.BuiltIn is not null ? null : new(key, machine.Signature, sync, adapter.Codecs.Format, options),

            // Detects that a changed key would abandon a hosted group's data. A stateless group has no data to lose.
            HostedId = options is { IsHosted: true, Name: { } hostedName } && machine is not NoOp ? machine.Signature.Derive(hostedName) : null,
        };
        context.FormatSwitch = choice is null // a migration records the ids of both sides, so they must not change
            ? options.FormatSwitch
            : new MachineFormatSwitch<TCommand, TQuery, TResult>(choice, adapter, context) { IsFinal = source is not null || options.IsMigrationSource };
        var layouts = options.Layouts ?? adapter.Codecs.CreateLayouts();
        context.Layouts = LayoutGuard.Create(context, layouts); // checks that the members' serialization schemas (layouts) are compatible
        adapter.Attach(context);

        // Choose how a lagging member catches up.
        var catchUpScheme = sync is SnapshotSync snapshots
            ? new StateScheme(TransferStore.Create(machine, adapter, context))
            {
                MaxRetainedEntries = snapshots.RetainedCommands,
                MaxRetainedBytes = snapshots.RetainedBytes,
            }
            : adapter.BuiltIn?.SyncSchemeFactory?.Invoke();
        context.RetainsSyncMessages = catchUpScheme?.RetainsMessages ?? true;
        adapter.Deduplication = options.RepeatableCalls ? new DeduplicationTable(options.DeduplicationCapacity, context.Loop) : null;
        context.ClockSampler = options.AgreesOnTime ? new ClockSampler(context, adapter.BuiltIn?.ClockRewindHandler) : null;
        adapter.Time = context.ClockSampler?.Time;
        if (Context.BackupPort is not null && context.RequiresQuorum)
            context.ClockSampler ??= new ClockSampler(context, onRewindRequired: null); // the backup dates its entries by the voters' clocks
        context.ChangeFeed = options.WatchCapacity > 0 ? new ChangeFeed(context, appliesWholeLog: sync is LogReplaySync) : null;

        // The driver runs Raft on the group's event loop, and calls the application's state machine through the adapter.
        var log = options.LogStore ?? new InMemoryLogStore();
        var storage = IsPersisted(options) ? Context.Storage : null;
        var isDurable = storage is not null && context.RequiresQuorum;
        var requiredLevel = adapter.Outbox?.Level ?? 1;
        var baselineLevel = Context.Policy.SkipsBaselineLevels ? 1 : adapter.BaselineFeatureLevel;
        var settings = CreateRaftSettings(context, sync as LogReplaySync) with
        {
            IsDurable = isDurable,
            MaxLevel = adapter.MaxFeatureLevel,
            BaselineLevel = Math.Max(baselineLevel, requiredLevel),
            RequiredLevel = requiredLevel,
        };
        var components = new RaftCoreComponents(settings, log, adapter, catchUpScheme);
        context.Migrator = source is null ? null : new GroupMigrator(source, context, components);
        var driver = new GroupDriver(context, components, registration, storage, OnFailed);
        if (source is not null)
            driver.BackupPort?.MarkAsMigrationTarget(isMigrationPending: static () => false); // the group exists only with its whole state
        adapter.Traces = driver.Traces;
        adapter.MarkInUse();
        return new GroupInstance<TCommand, TQuery, TResult>(driver, registration, adapter);
    }

    private static RaftSettings CreateRaftSettings(GroupContext context, LogReplaySync? replay)
    {
        var options = context.Options;
        var consensus = options.Consensus;
        var settings = new RaftSettings
        {
            LocalId = context.LocalId,
            Incarnation = context.Incarnation,
            InitialVoterCount = options.Safety.VoterCount,
            DesiredVoters = options.Safety.VoterCount,
            Zone = context.NodeContext.Zone,
            Host = context.NodeContext.Host,
            Name = context.NodeContext.SharedName,
            PreservesQuorumOnShutdown = options.QuorumHoldTime is not null,
            RejoinTimeout = options.RejoinTimeout,
            IsVoter = options.Role != GroupRole.Learner,
            HeartbeatInterval = consensus.HeartbeatInterval,
            MayQuiesce = true, // an idle leader may pause its Raft heartbeats
            FeedsNonVoters = true,
            Heap = new()
            {
                MaxBufferBytes = context.NodeContext.Memory.MaxCatchUpBufferBytes,
                MaxRetainedBytes = context.NodeContext.Memory.MaxRetainedLogBytes,
                MaxBytesWithSnapshot = context.NodeContext.Memory.MaxBytesWithSnapshot,
                IsTooFullForSnapshot = context.NodeContext.Memory.IsTooFullForSnapshot,
            },
            ElectionTimeout = consensus.ElectionTimeout,
            FallbackElectionTimeout = consensus.FallbackElectionTimeout,
            UsesPreVote = !options.DisablesExtensions,
            ElectionTimeoutJitter = consensus.ElectionTimeoutJitter,
            BootstrapDelay = consensus.BootstrapDelay,
            MayStartEarly = consensus.AllowsEarlyElection,
            ForwardTimeout = consensus.ForwardTimeout,
            QueryTimeout = consensus.QueryTimeout,
            VoterReplacementDelay = options.VoterReplacementDelay,
            VerifyEntryBytes = options.VerifyEntryBytes,
            MaxBatchBytes = options.MaxBatchBytes,
            MaxBatchCommands = options.MaxBatchCommands,
            MaxBufferedBytes = options.MaxBufferedBytes,
        };
        return replay is null ? settings : settings with { ReplayBatchSize = replay.BatchSize, ReplayFetchTimeout = replay.FetchTimeout };
    }

    private void OnFailed(GroupDriver driver)
    {
        lock (_lock)
        {
            if (_groups.TryGetValue(driver.Context.Definition.Id, out var instance) && instance.Driver == driver)
                RemoveUnderLock(instance, isGraceful: false);
        }
    }

    private void RemoveUnderLock(GroupInstance instance, bool isGraceful)
    {
        var id = instance.Registration.Definition.Id;
        if (!_groups.TryGetValue(id, out var current) || current != instance)
            return;
        _groups.Remove(id);
        Context.Definitions.Remove(instance.Registration);
        _leaveTasks.RemoveAll(static task => task.IsCompletedSuccessfully);
        _leaveTasks.Add(instance.Driver.StopAsync(isGraceful));
    }
}
