using Mosaik.Groups.Protocol.Calls;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Calls;

/// <summary>A call of the application on its way to the loop of a group. Completed exactly once.</summary>
internal abstract class GroupCall
{
    /// <summary>How many commands it carries.</summary>
    public virtual int CommandCount => 0;

    /// <summary>Their bytes.</summary>
    public virtual long CommandBytes => 0;

    /// <summary>Its state in the <see cref="CallRetrier"/>, or null if it fails without a leader. It is set before the call is queued.</summary>
    public RetriedCall? Retry { get; protected set; }

    /// <summary>Begins, in a turn of the loop.</summary>
    public abstract void Begin(GroupDriver driver);

    /// <summary>Ends it without a result.</summary>
    public abstract void Fail(Exception error);

    /// <summary>Ends it because the node did not come online in time.</summary>
    public virtual void GiveUp() => throw new NotSupportedException(
        "Only local queries wait for the node to come online.");

    /// <summary>A call that is retried until its caller cancels it.</summary>
    protected class Cancelable(GroupCall call, ReadOnlyMemory<byte>[] payload, TimeSpan now, RetrySettings settings, CancellationToken cancellationToken)
        : RetriedCall(call, payload, now, settings)
    {
        public override bool IsAbandoned => cancellationToken.IsCancellationRequested;
    }
}

/// <summary>Commands to execute or to feed.</summary>
internal class CommandCall(
    ReadOnlyMemory<byte>[] commands, long bytes, SubmitMode mode, TaskScheduler scheduler) : GroupCall
{
    private ReadOnlyMemory<byte>[] _commands = commands;

    public override int CommandCount { get; } = commands.Length;

    public override long CommandBytes => bytes;

    public ReadOnlySpan<ReadOnlyMemory<byte>> Commands => _commands;

    public SubmitMode Mode => mode;

    /// <summary>If set, the commands are appended only while this node is the leader of that term, and are never forwarded.</summary>
    public Term? LeaderTerm { get; init; }

    /// <summary>Its span; null = nobody listens. Set before it is queued.</summary>
    public CallTrace? Trace { get; set; }

    public Completion<CommandCompletion> Result { get; } = new(scheduler);

    /// <summary>Whether a retry was refused because the group may have forgotten the id of an earlier attempt.</summary>
    public bool MayBeForgotten => Retry is Deduplicated { MayBeForgotten: true };

    /// <summary>Enables retries. With <paramref name="once"/>, they stop when deduplication is no longer certain.</summary>
    public void RetryWith(RetrySettings settings, TimeSpan now, DeduplicatedCall? once, CancellationToken cancellationToken)
    {
        if (settings.Timeout != TimeSpan.Zero)
            Retry = once is null ? new Cancelable(this, _commands, now, settings, cancellationToken) : new Deduplicated(this, now, settings, once, cancellationToken);
    }

    public override void Begin(GroupDriver driver) => driver.Submit(this);

    /// <summary>Drops the commands of a call that will not be submitted again.</summary>
    public void ReleaseCommands()
    {
        _commands = [];
        Retry?.Release();
    }

    public override void Fail(Exception error) => Result.TrySetException(error);

    private sealed class Deduplicated(CommandCall call, TimeSpan now, RetrySettings settings, DeduplicatedCall once, CancellationToken cancellationToken)
        : Cancelable(call, call._commands, now, settings, cancellationToken)
    {
        private int _gapsBeforeSending;

        /// <summary>A snapshot that this node has installed since the first attempt may contain the command but no longer its id.</summary>
        public bool MayBeForgotten => WasSent && once.Gaps != _gapsBeforeSending;

        public override bool IsAbandoned => base.IsAbandoned || once.Applied is not null || MayBeForgotten;

        public override void OnSubmitting() => _gapsBeforeSending = WasSent ? _gapsBeforeSending : once.Gaps;
    }
}

/// <summary>Commands to execute, whose caller wants to know what the machine replied.</summary>
internal sealed class ReplyCall<TReply>(ReadOnlyMemory<byte>[] commands, long bytes, TaskScheduler scheduler)
    : CommandCall(commands, bytes, SubmitMode.Execute, scheduler)
{
    /// <summary>One reply per command; set before <see cref="CommandCall.Result"/>. Null = not applied here.</summary>
    public TReply[]? Replies { get; set; }
}

/// <summary>A strong query, which the core answers or forwards.</summary>
internal sealed class StrongQueryCall(ReadOnlyMemory<byte> query, TaskScheduler scheduler) : GroupCall
{
    public ReadOnlyMemory<byte> Query => query;

    public Completion<QueryCompletion> Result { get; } = new(scheduler);

    /// <summary>Enables retries.</summary>
    public void RetryWith(RetrySettings settings, TimeSpan now, CancellationToken cancellationToken) =>
        Retry = new Cancelable(this, [query], now, settings, cancellationToken);

    public override void Begin(GroupDriver driver) => driver.Ask(this);

    public override void Fail(Exception error) => Result.TrySetException(error);
}

/// <summary>A query that this node's own state answers.</summary>
internal sealed class LocalQueryCall<TResult>(Func<TResult> query, Func<Exception> tooEarly, TaskScheduler scheduler) : GroupCall
{
    public Completion<QueryResultAt<TResult>> Result { get; } = new(scheduler);

    public override void GiveUp() => Fail(tooEarly());

    public override void Begin(GroupDriver driver)
    {
        if (driver.DivergedAt is { } verified)
        {
            Fail(new GroupDivergedException(driver.GroupId, verified));
            return;
        }

        if (driver.MustWait(this))
            return;
        try
        {
            Result.TrySetResult(new QueryResultAt<TResult>(query(), driver.Committed.Index));
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            Fail(error); // of the user's machine, for the caller
        }
    }

    public override void Fail(Exception error) => Result.TrySetException(error);
}
