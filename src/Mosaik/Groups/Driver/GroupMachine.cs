using System.Buffers;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Traces;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver;

/// <summary>
/// A user's state machine between the encoded world of the core and its own types: a command is decoded once, right
/// before it is applied.
/// </summary>
/// <remarks>Belongs to the group's loop, but for the codecs, which handles use from any thread.</remarks>
internal class GroupMachine<TCommand, TQuery, TResult> : IRaftMachine
{
    private readonly Func<IStateMachine<TCommand, TQuery, TResult>>? _factory;
    private readonly List<(int Offset, UniqueId Id)> _firstTimes = [];
    private GroupContext? _context;
    private MachineUse _use;
    private TCommand[] _batch = [];

    public GroupMachine(
        IStateMachine<TCommand, TQuery, TResult> machine, Func<IStateMachine<TCommand, TQuery, TResult>>? factory, DatumFormat format)
    {
        Machine = machine;
        _use = MachineUse.Of(machine);
        _factory = factory;
        Format = MachineFormat.Of(machine, format);
        Commands = machine.CommandCodec ?? MachineFormat.CodecOf<TCommand>(Format);
        Queries = machine.QueryCodec ?? MachineFormat.CodecOf<TQuery>(Format);
        Results = machine.ResultCodec ?? MachineFormat.CodecOf<TResult>(Format);
    }

    /// <summary>The format of the types for which the machine has no codec.</summary>
    public DatumFormat Format { get; }

    public IDatumCodec<TCommand> Commands { get; }

    public IDatumCodec<TQuery> Queries { get; }

    public IDatumCodec<TResult> Results { get; }

    /// <summary>The id of the group that the machine has entered.</summary>
    public GroupId GroupId => _context?.GroupId ?? default;

    /// <summary>Set when the machine enters a group.</summary>
    public GroupLoop? Loop { get; set; }

    /// <summary>Is told what is being applied, and by whom; as above.</summary>
    public ApplyWatch? Watch
    {
        get;
        set
        {
            field = value;
            value?.Machine = MachineType;
        }
    }

    /// <summary>Is told what was applied while somebody listens; as above.</summary>
    public GroupTraces? Traces
    {
        get;
        set
        {
            field = value;
            value?.Machine = MachineType;
        }
    }

    /// <summary>Where calls can be repeated; as above.</summary>
    public OnceCalls? Once { get; set; }

    /// <summary>Where members agree on the time; as above.</summary>
    public GroupTime? Time { get; set; }

    /// <inheritdoc/>
    public LeadershipPreference Preference => Machine.Preference;

    /// <inheritdoc/>
    public bool NeedsAllLost { get; set; }

    /// <summary>The machine, if it has a say in what is executed again.</summary>
    public IReconsidering<TCommand>? Reconsidering => Machine as IReconsidering<TCommand>;

    /// <summary>Whether callers get what the machine replies.</summary>
    public virtual bool HasReplies => false;

    /// <summary>How the machine is saved and loaded; only for one that is <see cref="ISnapshotable"/>.</summary>
    public MachineStore CreateStore(ILogger logger) => new(
        () =>
        {
            _use.HasState = true;
            return WithOwnState((ISnapshotable)Machine);
        },
        logger,
        GroupId);

    /// <summary>Puts what the group itself saves in front of a machine's pieces.</summary>
    public ISnapshotable WithOwnState(ISnapshotable machine)
    {
        machine = Once?.With(machine) ?? machine;
        return Time?.With(machine) ?? machine;
    }

    /// <summary>The type of the user's machine.</summary>
    public Type MachineType => Machine.GetType();

    /// <summary>What tells machines of one type apart.</summary>
    public UniqueId Signature => Machine.Signature;

    /// <summary>Where replies are recorded, if calls of this node may look for them later.</summary>
    private protected RecentReplies? RecentReplies => _context?.RecentReplies;

    /// <summary>The user's machine; another one after a rebuild.</summary>
    private protected IStateMachine<TCommand, TQuery, TResult> Machine { get; private set; }

    /// <summary>
    /// The machine belongs to a group from now on. One that was in another has to begin anew, and is reset before anything else happens
    /// in the loop.
    /// </summary>
    /// <exception cref="MosaikConfigurationException">That is not possible.</exception>
    public void Enter(GroupContext context)
    {
        if (_use.HasState && _use.IsInGroup)
            throw Unusable("is still used by another group, or by one that is being left. Give each group its own "
                + "state machine, and await DisposeAsync before rejoining");
        if (_use.HasState && Machine is not IResettable)
            throw Unusable("still has the state of an earlier group. Pass a new state machine or a factory, or "
                + "implement IResettable");
        if (_use.IsInGroup)
            GroupsLog.MachineIsShared(context.Logger, context.GroupId, MachineType.Name);
        (_context, Loop, _use.Loop) = (context, context.Loop, context.Loop);
        if (_use.HasState)
            context.Prepare = Renew;
    }

    /// <summary>Answers a query of this node without a detour through bytes.</summary>
    public TResult Query(TQuery query)
    {
        Invariant.Holds(Loop is { IsCurrent: true });
        return Machine.Query(query);
    }

    /// <inheritdoc/>
    public void ApplyBatch(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context)
    {
        Invariant.Holds(Loop is { IsCurrent: true });
        _use.HasState = true;
        if (_batch.Length < commands.Length)
            _batch = new TCommand[Math.Max(commands.Length, 2 * _batch.Length)];
        var next = context.Committed.Index.Value + 1;
        DateTimeOffset? begunAt = Tracing.IsOn ? Tracing.Now : null;
        var first = 0;
        for (var i = 0; i < commands.Length; i++)
        {
            if (!TryDecode(commands[i].Span, out var id, out _batch[i]!)) // false leaves it unused
                throw new MosaikDecodeException(
                    $"committed command {next + (ulong)i} is not a valid {typeof(TCommand).Name}", 0);
            if (Time is { } time && time.IsLater(commands[i].Span, out var stamp))
            {
                // What the machine gets together has one time.
                ApplyRun(first, i, context);
                first = i;
                time.Advance(stamp);
            }

            if (id is not { } call)
                continue;
            if (Once!.TryAdd(call)) // without it no command has an id
            {
                _firstTimes.Add((i, call));
                continue;
            }

            // It was applied before: the machine does not see it again.
            ApplyRun(first, i, context);
            first = i + 1;
        }

        ApplyRun(first, commands.Length, context);
        foreach (var (offset, id) in _firstTimes)
        {
            if (Once!.Find(id) is { } call) // as above
                call.Applied = new AppliedCommand(new LogIndex(next + (ulong)offset), ReplyTo(offset));
        }

        _firstTimes.Clear();
        if (begunAt is { } from)
            Traces?.Applied(LogRange.Of(next, next + (ulong)commands.Length - 1), context.Term, from, Tracing.Now);
        EndBatch(commands.Length, next, context.Awaited);
        Array.Clear(_batch, 0, commands.Length);
    }

    /// <summary>Reads an entry of the log: a command, and the id of its call if it has one.</summary>
    public bool TryDecode(ReadOnlySpan<byte> entry, out UniqueId? id, [MaybeNullWhen(false)] out TCommand command)
    {
        command = default;
        return TryUnwrap(ref entry, out id) && Commands.TryDecode(entry, out command);
    }

    /// <inheritdoc/>
    public ReadOnlySpan<ReadOnlyMemory<byte>> Stamp(ReadOnlySpan<ReadOnlyMemory<byte>> commands) => Time is null ? commands : Time.Stamp(commands);

    /// <inheritdoc/>
    public virtual void Answer(object call, LogRange assigned)
    {
        if (((CommandCall)call).Trace is { } trace) // the handle submits no others
            Traces?.Executed(trace, assigned);
    }

    /// <inheritdoc/>
    public bool TryReset()
    {
        Invariant.Holds(Loop is { IsCurrent: true });
        Once?.Reset();
        Time?.Reset();
        if (_factory is not null)
        {
            var fresh = _factory();
            if (ReferenceEquals(fresh, Machine) || fresh is null)
                return false; // the same instance has the old state
            Machine = fresh;
            _use = MachineUse.Of(fresh);
            _use.Loop = Loop;
            return true;
        }

        if (Machine is not IResettable resettable)
            return false;
        resettable.Reset();
        return true;
    }

    /// <inheritdoc/>
    public bool TryQuery(ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> result, out Exception? error)
    {
        result = default;
        error = null;
        try
        {
            if (!Queries.TryDecode(query.Span, out var decoded))
            {
                error = new MosaikDecodeException($"the query is not a valid {typeof(TQuery).Name}", 0);
                return false;
            }

            var bytes = new ArrayBufferWriter<byte>();
            Results.Encode(Machine.Query(decoded), bytes);
            result = bytes.WrittenMemory;
            return true;
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            error = failure;
            return false;
        }
    }

    /// <inheritdoc/>
    [SuppressMessage("Design", "CA1031", Justification = "user code; a check that fails says no")]
    public bool IsWellFormed(ReadOnlySpan<byte> command)
    {
        try
        {
            // Decoded here too: an entry nobody can decode would end the group on every member.
            return TryUnwrap(ref command, out _) && Machine.IsWellFormed(command) && Commands.TryDecode(command, out _);
        }
        catch (Exception failure) when (failure is not OutOfMemoryException)
        {
            return false;
        }
    }

    /// <summary>Applies commands, the first of which is at an offset in the batch.</summary>
    private protected virtual void Apply(ReadOnlySpan<TCommand> commands, int offset, in ApplyContext context) =>
        Machine.ApplyBatch(commands, context);

    /// <summary>What the machine replied to a command of the batch.</summary>
    private protected virtual object? ReplyTo(int offset) => null;

    /// <summary>All of a batch is applied.</summary>
    private protected virtual void EndBatch(int count, ulong first, LogRange? awaited)
    {
        // There are no replies.
    }

    private static MosaikConfigurationException Unusable(string why) => new("machine", why);

    /// <summary>Takes off what the group has put before a command.</summary>
    private bool TryUnwrap(ref ReadOnlySpan<byte> entry, out UniqueId? id)
    {
        id = null;
        return (Time is null || AgreedClock.TryRead(ref entry, out _)) && (Once is null || CallEnvelope.TryRead(ref entry, out id));
    }

    private void Renew()
    {
        ((IResettable)Machine).Reset(); // checked by whoever calls this
        _use.HasState = false;
    }

    private void ApplyRun(int first, int end, in RaftApplyContext context)
    {
        if (first == end)
            return;
        Watch?.Begin(_batch[first]?.GetType() ?? typeof(TCommand), end - first);
        var start = new ApplyContext(GroupId, _context?.NetworkId ?? default, context.Committed, context.Term, context.LogPosition);
        if (Time is not null)
            start = start with { Time = Time.Current };
        Apply(_batch.AsSpan(first, end - first), first, start.After(first));
        Watch?.End();
    }
}
