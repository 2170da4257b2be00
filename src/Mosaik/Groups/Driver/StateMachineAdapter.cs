using System.Buffers;
using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using System.Runtime.InteropServices;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Driver.States;
using Mosaik.Groups.Driver.Traces;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Adapts a typed state machine to the Raft core, which handles only bytes. A command in the log may start with two headers: a timestamp,
/// which advances the group's replicated clock, and a deduplication id, which identifies a retried call. The adapter strips the headers,
/// decodes the commands, and applies them in <i>runs</i>: consecutive commands with the same timestamp and no duplicate between them.
/// An <i>in-place</i> state machine (<see cref="IBuiltInMachine.InPlaceApplier"/>) receives its commands without decoding.
/// </summary>
/// <remarks>Used only on the group's event loop. The codecs are an exception and may be used from any thread.</remarks>
internal partial class StateMachineAdapter<TCommand, TQuery, TResult> : IRaftMachine
{
    private readonly Func<IStateMachine<TCommand, TQuery, TResult>>? _factory;
    private readonly List<(int Offset, UniqueId Id)> _newDeduplicationIds = []; // the current batch's deduplication ids that were not seen before

    // The current batch's commands without their headers (timestamp, deduplication id). Only for in-place state machines with headers.
    private readonly List<ReadOnlyMemory<byte>> _commandsWithoutHeaders = [];
    private IBuiltInMachine<TCommand>? _builtIn;
    private GroupContext? _context;
    private bool _hasReportedQuery;
    private ApplicationSnapshots? _applicationSnapshots; // null for a built-in data type, and without snapshots
    private bool _splitsBatches;
    private StateMachineUsage _usage; // detects an instance that is shared, or has state from an earlier group
    private TCommand[] _decodedCommands = []; // reused for each batch; stays unfilled for an in-place state machine

    public StateMachineAdapter(IStateMachine<TCommand, TQuery, TResult> machine, Func<IStateMachine<TCommand, TQuery, TResult>>? factory)
    {
        SetMachine(machine);
        _usage = StateMachineUsage.GetOrCreate(machine);
        _factory = factory;
    }

    /// <summary>The codecs of the group's format. They change only while the member has no data.</summary>
    public MachineCodecs<TCommand, TQuery, TResult> Codecs { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); } = null!; // set by the join

    public IDatumCodec<TCommand> CommandCodec => Codecs.Command;

    public IDatumCodec<TQuery> QueryCodec => Codecs.Query;

    public IDatumCodec<TResult> ResultCodec => Codecs.Result;

    /// <summary>The highest feature level (version of the command set) that the state machine supports.</summary>
    /// <remarks>An application's group supports the level that allows sealing, so that a later release can migrate it.</remarks>
    public int MaxFeatureLevel => Outbox?.Level
        ?? (Machine as IFeatureLevels<TCommand>)?.MaxFeatureLevel ?? (_builtIn is null && Machine is not NoOp ? ConfigEntry.SealLevel : 1);

    /// <inheritdoc cref="IFeatureLevels{TCommand}.BaselineFeatureLevel"/>
    public int BaselineFeatureLevel => (Machine as IFeatureLevels<TCommand>)?.BaselineFeatureLevel ?? 1;

    public GroupId GroupId => _context?.GroupId ?? default;

    /// <summary>Records applied entries while tracing is enabled.</summary>
    public GroupTraces? Traces { get; set; }

    /// <summary>The deduplication table, or null if the group does not deduplicate calls.</summary>
    public DeduplicationTable? Deduplication { get; set; }

    /// <summary>The group's replicated clock, or null if the group does not timestamp commands.</summary>
    public GroupTime? Time { get; set; }

    public LeadershipPreference Preference => Machine.Preference;

    /// <summary>Whether the report of a log rollback must list all removed commands.</summary>
    public bool NeedsAllRolledBackCommands { get; set; }

    /// <summary>The state machine's filter for re-executing rolled-back commands, or null if it has none.</summary>
    public IReconsidering<TCommand>? ReexecutionFilter => Machine as IReconsidering<TCommand>;

    /// <summary>Whether callers receive the state machine's replies.</summary>
    public virtual bool HasReplies => false;

    /// <summary>Creates the store that saves and loads snapshots. The state machine must be <see cref="ISnapshotable"/>.</summary>
    public StateMachineSnapshotStore CreateSnapshotStore(GroupContext context)
    {
        _applicationSnapshots = _builtIn is null ? new(() => (ISnapshotable)Machine, _factory is null ? null : () => TryRenewMachine(hasState: true), context) : null;
        if (_builtIn is null && Machine is not IStateTransfer && !ApplicationHashes.CanHash(Machine) && context.Options.Safety.VoterCount != 1)
            GroupsLog.StatesAreNotCompared(context.Logger, context.GroupId);
        return new(
            () =>
            {
                _usage.HasState = true;
                return WithGroupState(_applicationSnapshots ?? (ISnapshotable)Machine);
            },
            context)
        { LoadsIncrementally = Machine is IIncrementalLoader, IndexedState = Machine as IIndexedState };
    }

    /// <summary>Wraps a state machine so that its snapshots start with the waiting jobs, the replicated clock and the deduplication ids.</summary>
    public ISnapshotable WithGroupState(ISnapshotable machine)
    {
        machine = Deduplication?.Wrap(machine) ?? machine;
        machine = Time?.Wrap(machine) ?? machine;
        return Outbox is null ? machine : new OutboxSnapshot(Outbox, machine);
    }

    public IBuiltInMachine? BuiltIn => _builtIn;

    public long? StateBytes => _builtIn?.StateBytes ?? AddOutboxBytes(_applicationSnapshots?.StateBytes);

    public bool CanReset => _factory is not null || Machine is IResettable;

    public bool CanHashState => _builtIn is not null || (_usage.HasState && ApplicationHashes.CanHash(Machine));

    public Type MachineType => Machine.GetType();

    /// <summary>Records replies so that retried local calls can look them up later. Null if no call has needed this.</summary>
    private protected RecentReplies? RecentReplies => _context?.RecentReplies;

    private protected virtual bool AppliesInPlace => false;

    /// <summary>The user's state machine. A rollback or a snapshot may replace it with a new instance.</summary>
    private protected IStateMachine<TCommand, TQuery, TResult> Machine { get; private set; }

    private GroupLoop? Loop => _context?.Loop;

    // The commands of a built-in data type change only with its feature level.
    private LayoutGuard? Layouts => _builtIn is null ? _context?.Layouts : null;

    // The commands of a built-in data type take microseconds, and its readers would see a partly applied commit.
    private StepBudget? Budget => _builtIn is null ? _context?.StepBudget : null;

    /// <summary>The state machine's <c>ApplyBatch</c> method.</summary>
    private protected virtual Delegate BatchMethod => Machine.ApplyBatch;

    private bool HasHeaders => Time is not null || Deduplication is not null;

    /// <summary>
    /// Attaches the state machine to a group. If the state machine still has state from an earlier group, the loop resets that state first.
    /// </summary>
    /// <exception cref="MosaikConfigurationException">The state machine is still in use, or has state and cannot be reset.</exception>
    public void Attach(GroupContext context)
    {
        if (_usage.IsInGroup && Machine is not NoOp)
            throw CreateUnusableMachineError("is still used by another group, or by one that is being left. Give each group its own "
                + "state machine, and await DisposeAsync before rejoining");
        if (_usage.HasState && Machine is not IResettable)
            throw CreateUnusableMachineError("still has the state of an earlier group. Pass a new state machine or a factory, or "
                + "implement IResettable");
        _context = context;
        context.ApplyWatchdog.StateMachineType = MachineType;
        context.ApplyWatchdog.IsBuiltIn = BuiltIn is not null;
        if (BuiltIn is null)
        {
            context.ApplyWatchdog.ElectionTimeout = context.Options.Consensus.ElectionTimeout;

            // An application's own ApplyBatch may have a cost per batch, which shorter batches would multiply.
            var implementer = DiagnosticMethodInfo.Create(BatchMethod)?.DeclaringTypeName;
            _splitsBatches = implementer?.StartsWith("Mosaik.Groups.IStateMachine`", StringComparison.Ordinal) == true;
        }

        if (_usage.HasState)
            context.PrepareStateMachine = ResetForReuse;
    }

    /// <summary>Reserves the state machine for this group. A join that fails earlier leaves it free for another attempt.</summary>
    public void MarkInUse() => _usage.Loop = Loop;

    public MachineCodecs<TCommand, TQuery, TResult> CreateCodecs(DatumFormat format) => new(Machine, format);

    /// <summary>Answers a local query without serializing it.</summary>
    public TResult Query(TQuery query)
    {
        Invariant.Holds(Loop is { IsCurrent: true });
        return _builtIn is not null ? Machine.Query(query) : QueryResultCopier.Copy(RunQuery(query));
    }

    public bool IsStepOver() => Budget?.IsOver() == true;

    public void ApplyBatch(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context) => ApplyBatch(commands, context, mayStop: false);

    public int ApplyUntilStepIsOver(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context) => ApplyBatch(commands, context, mayStop: true);

    public void OnQueryForwarded(object call, PeerId leader)
    {
        if (call is StrongQueryCall query && !IsReadBarrier(query.Query.Span))
            query.PartUnknownToLeader = Layouts?.Members.FindUnknownQueryPart(leader, query.Query.Span);
    }

    private int ApplyBatch(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context, bool mayStop)
    {
        Invariant.Holds(Loop is { IsCurrent: true });
        _usage.HasState = true;
        if (_decodedCommands.Length < commands.Length)
            _decodedCommands = new TCommand[Math.Max(commands.Length, 2 * _decodedCommands.Length)];
        var firstIndex = context.Committed.Index.Value + 1;
        DateTimeOffset? startedAt = Tracing.IsEnabled ? Tracing.Now : null;
        if (AppliesInPlace && !HasHeaders)
            ApplyRun(commands, runStart: 0, commands.Length, context); // there is nothing to strip or decode
        else
            commands = commands[..ParseAndApplyRuns(commands, firstIndex, context, mayStop)];

        // Pass the results of the deduplicated calls to the local callers that await them.
        foreach (var (offset, id) in _newDeduplicationIds)
        {
            if (Deduplication!.FindAwaitedCall(id) is { } call) // these commands had ids, so the table exists
                call.Result = new AppliedCommand(new LogIndex(firstIndex + (ulong)offset), GetReply(offset));
        }

        _newDeduplicationIds.Clear();
        _commandsWithoutHeaders.Clear();
        var lastIndex = firstIndex + (ulong)commands.Length - 1;
        if (startedAt is { } applyStartedAt)
            Traces?.OnApplied(LogRange.FromBounds(firstIndex, lastIndex), context.Term, applyStartedAt, Tracing.Now);
        OnBatchApplied(commands.Length, firstIndex, context.AwaitedRange is { } awaited && awaited.Start.Value <= lastIndex
            ? LogRange.FromBounds(awaited.Start.Value, Math.Min(awaited.End.Value, lastIndex))
            : null);
        Array.Clear(_decodedCommands, 0, commands.Length);
        _applicationSnapshots?.OnApplied(commands);
        _context?.Loading.OnApplied(commands);
        return commands.Length;
    }

    // Returns the number of applied commands.
    private int ParseAndApplyRuns(ReadOnlySpan<ReadOnlyMemory<byte>> commands, ulong firstIndex, in RaftApplyContext context, bool mayStop)
    {
        var runStart = 0;
        var budget = _splitsBatches ? Budget : null;
        var nextCheck = budget?.BeginRun() ?? int.MaxValue;
        var skipCheck = Layouts is { MaySkipValues: true } layouts ? layouts : null;
        for (var i = 0; i < commands.Length; i++)
        {
            if (i == nextCheck && budget is not null)
            {
                ApplyRun(commands, runStart, i, context);
                if (budget.IsOver() && mayStop)
                    return i;
                (runStart, nextCheck) = (i, i + budget.BeginRun());
            }

            var payload = commands[i].Span;
            if (Outbox is not null && ReadOutboxHeader(payload) is { IsAcknowledgement: true } acknowledgement)
            {
                ApplyRun(commands, runStart, i, context);
                runStart = i + 1;
                Outbox.Acknowledge(acknowledgement.Payload);
                continue;
            }

            var isValid = TryStripHeaders(ref payload, out var id)
                && (AppliesInPlace || CommandCodec.TryDecode(payload, out _decodedCommands[i]!)); // the value is not used on failure
            var unknownData = isValid ? skipCheck?.CheckSkippedValues(payload, firstIndex + (ulong)i) : Layouts?.ExplainDecodingFailure(payload);
            if (!isValid || unknownData is not null)
                throw new MosaikDecodeException(
                    $"committed command {firstIndex + (ulong)i} is not a valid {typeof(TCommand).GetDisplayName()}{(unknownData is null ? "" : $": {unknownData.Message}")}",
                    0, unknownData);
            if (AppliesInPlace)
                _commandsWithoutHeaders.Add(commands[i][^payload.Length..]);
            if (Time is { } time && time.IsChangedBy(commands[i].Span, out var timestamp))
            {
                // Commands that are applied together must have the same timestamp.
                ApplyRun(commands, runStart, i, context);
                runStart = i;
                time.Advance(timestamp);
            }

            if (id is not { } callId)
                continue;
            if (Deduplication!.TryAdd(callId)) // commands have ids only if deduplication is enabled
            {
                _newDeduplicationIds.Add((i, callId));
                continue;
            }

            // The command is a duplicate, so the state machine does not see it.
            ApplyRun(commands, runStart, i, context);
            runStart = i + 1;
        }

        ApplyRun(commands, runStart, commands.Length, context);
        return commands.Length;
    }

    /// <summary>Decodes a log entry into a command and an optional deduplication id.</summary>
    public bool TryDecode(ReadOnlySpan<byte> entry, out UniqueId? id, [MaybeNullWhen(false)] out TCommand command)
    {
        command = default;
        return TryStripHeaders(ref entry, out id) && CommandCodec.TryDecode(entry, out command);
    }

    public int GetRequiredLevel(ReadOnlySpan<byte> command) => ReadOutboxHeader(command) is { IsPresent: true } header ? header.RequiredLevel
        : Machine is IFeatureLevels<TCommand> levels && TryStripHeaders(ref command, out _) ? levels.GetFeatureLevel(command, CommandCodec) : 1;

    public ReadOnlySpan<ReadOnlyMemory<byte>> AddTimestamps(ReadOnlySpan<ReadOnlyMemory<byte>> commands) =>
        Time is null ? commands : Time.AddTimestamps(commands);

    public virtual void DeliverReplies(object call, LogRange assignedRange)
    {
        if (((CommandCall)call).Trace is { } trace) // every submitted call is a CommandCall
            Traces?.OnExecuted(trace, assignedRange);
    }

    // Every command stores application data, unless the state machine classifies the command as its own housekeeping.
    public bool IsWrite(ReadOnlySpan<byte> command) =>
        _builtIn is not { } machine || !TryStripHeaders(ref command, out _) || !machine.IsHousekeeping(command);

    // A keep-alive, such as a lease renewal, is sent even while the application is idle. It causes no backup upload.
    public bool IsKeepAlive(ReadOnlySpan<byte> command) =>
        _builtIn is { } machine && TryStripHeaders(ref command, out _) && machine.IsKeepAlive(command, CommandCodec);

    public void OnSnapshotLoaded(LogCursor position) => _context?.ChangeFeed?.Restart(position);

    public StateHasher? CaptureState(bool hasHadRustPeer)
    {
        if (_builtIn is not null)
            return hasHadRustPeer ? null : StateHasher.ForBuiltIn(_builtIn);
        return _context is { } context && ApplicationHashes.CanHash(Machine)
            ? ApplicationHashes.Capture(Machine, error => GroupsLog.StateNotHashed(context.Logger, error, GroupId))
            : null;
    }

    public bool TryReset()
    {
        Invariant.Holds(Loop is { IsCurrent: true });
        _context?.ChangeFeed?.Restart(LogCursor.Zero);
        Deduplication?.Reset();
        Time?.Reset();
        Outbox?.Reset();
        if (_factory is not null)
            return TryRenewMachine(hasState: false) || !_usage.HasState; // without a new instance, there must be no state to discard
        if (Machine is not IResettable resettable)
            return !_usage.HasState;
        resettable.Reset();
        return true;
    }

    public bool TryQuery(ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> result, out Exception? error)
    {
        result = default;
        error = null;
        if (IsReadBarrier(query.Span))
            return true;
        try
        {
            if (!QueryCodec.TryDecode(query.Span, out var decoded))
            {
                error = new MosaikDecodeException($"the query is not a valid {typeof(TQuery).GetDisplayName()}", 0);
                return false;
            }

            var bytes = new ArrayBufferWriter<byte>();
            ResultCodec.Encode(RunQuery(decoded), bytes);
            result = bytes.WrittenMemory;
            return true;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            error = failure;
            return false;
        }
    }

    public bool TryDeclineQuery(Exception? error)
    {
        if (error is not null && _context is { } context && !Interlocked.Exchange(ref _hasReportedQuery, value: true))
            GroupsLog.ForwardedQueryFailed(context.Logger, context.GroupId, error);
        return true;
    }

    [SuppressMessage("Design", "CA1031", Justification = "user code; an exception counts as a rejection")]
    public bool IsWellFormed(ReadOnlySpan<byte> command)
    {
        try
        {
            if (Outbox is not null && ReadOutboxHeader(command) is { IsAcknowledgement: true } acknowledgement)
                return Outbox.IsValidAcknowledgement(acknowledgement.Payload);

            // Decode the command here too, because an entry that cannot be decoded would stop the group on every member.
            var entry = command;
            return TryStripHeaders(ref command, out _) && Machine.IsWellFormed(command) && (AppliesInPlace || CommandCodec.TryDecode(command, out _))
                && !WouldStopMember(entry) && Outbox?.FindUndeclaredQueue(ReadOutboxHeader(entry)) is null;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return false;
        }
    }

    /// <summary>
    /// Whether this node or a connected member runs a release that would stop at a valid entry. The sender checks that too, but it may not
    /// have met all members yet. Absent voters do not count, because a sender that does not know them could not report the reason.
    /// </summary>
    public bool WouldStopMember(ReadOnlySpan<byte> entry)
    {
        if (Layouts is not { } layouts || !TryStripHeaders(ref entry, out _))
            return false;
        if (layouts.StopsAt(entry))
            return true;
        if (!layouts.Members.HasUndecodableCommands)
            return false;
        if (layouts.Local.PostcardCommands is not null && CommandCodec.TryDecode(entry, out var command))
            entry = LimitedBuffer.Encode(CommandCodec, command, int.MaxValue); // the sender's release may have fewer fields
        return layouts.Members.FindUnknownPart(entry, onlyConnected: true) is { Part.IsUnreadable: true };
    }

    /// <summary>
    /// Applies a run that starts at <paramref name="offset"/> in the current batch. <paramref name="entries"/> holds the same commands as
    /// bytes, for an in-place state machine.
    /// </summary>
    private protected virtual void Apply(
        ReadOnlySpan<TCommand> commands, ReadOnlySpan<ReadOnlyMemory<byte>> entries, int offset, in ApplyContext context) =>
        Machine.ApplyBatch(commands, context);

    private protected virtual object? GetReply(int offset) => null;

    private protected virtual void OnBatchApplied(int count, ulong firstIndex, LogRange? awaitedRange)
    {
        // Overridden for state machines that return replies. Local callers await only the commands in awaitedRange.
    }

    private static MosaikConfigurationException CreateUnusableMachineError(string reason) => new("machine", reason);

    private bool TryRenewMachine(bool hasState)
    {
        if (_factory?.Invoke() is not { } newMachine || ReferenceEquals(newMachine, Machine))
            return false;
        SetMachine(newMachine);
        _usage = StateMachineUsage.GetOrCreate(newMachine);
        _usage.Loop = Loop;
        _usage.HasState |= hasState;
        return true;
    }

    // Every query follows a call of IsStepOver, which has read the clock.
    private TResult RunQuery(TQuery query)
    {
        if (_builtIn is not null || _context is not { } context)
            return Machine.Query(query);
        context.ApplyWatchdog.BeginQuery(typeof(TQuery).IsValueType ? typeof(TQuery) : query?.GetType() ?? typeof(TQuery), context.StepBudget.CheckedAt);
        try
        {
            return Machine.Query(query);
        }
        finally
        {
            context.ApplyWatchdog.End();
        }
    }

    private void ResetForReuse()
    {
        ((IResettable)Machine).Reset(); // Attach has checked the type
        _usage.HasState = false;
    }

    private void ApplyRun(ReadOnlySpan<ReadOnlyMemory<byte>> entries, int runStart, int end, in RaftApplyContext context)
    {
        if (runStart == end)
            return;
        if (Outbox is null)
        {
            ApplyRun(entries, runStart, end, context, MissingOutbox.Instance);
            return;
        }

        // The id of a job contains the index of its command, which an application's own ApplyBatch would not reveal.
        for (var i = runStart; i < end; i++)
        {
            Outbox.BeginCommand(ReadOutboxHeader(entries[i].Span), context.Committed.Index.Value + 1 + (ulong)i);
            ApplyRun(entries, i, i + 1, context, Outbox);
            Outbox.EndCommand();
        }
    }

    private void ApplyRun(ReadOnlySpan<ReadOnlyMemory<byte>> entries, int runStart, int end, in RaftApplyContext context, IJobSink jobs)
    {
        _context?.ApplyWatchdog.Begin(_decodedCommands[runStart]?.GetType() ?? typeof(TCommand), end - runStart);
        var networkId = _context?.NetworkId ?? default;
        var applyContext = new ApplyContext(GroupId, networkId, context.Committed, context.Term, context.LastLogEntry) { FeatureLevel = context.Level, Jobs = jobs };
        if (Time is not null)
            applyContext = applyContext with { Time = Time.Current };
        if (_commandsWithoutHeaders.Count > 0) // an in-place state machine must not see the headers
            entries = CollectionsMarshal.AsSpan(_commandsWithoutHeaders);
        Apply(_decodedCommands.AsSpan(runStart, end - runStart), entries[runStart..end], runStart, applyContext.Advance(runStart));
        _context?.ApplyWatchdog.End();
        if (_context?.ChangeFeed is not { } feed)
            return;
        for (var i = runStart; i < end; i++)
            feed.Append(applyContext.Advance(i + 1).Committed, entries[i].Span, GetReply(i));
    }

    // This is the only place that detects the contract of a built-in data type.
    [MemberNotNull(nameof(Machine))]
    private void SetMachine(IStateMachine<TCommand, TQuery, TResult> machine) => (Machine, _builtIn) = (machine, machine as IBuiltInMachine<TCommand>);
}
