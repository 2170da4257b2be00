using System.Diagnostics;
using System.Threading.Tasks.Sources;
using Mosaik.Discovery;
using Mosaik.Functions.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Functions.Driver;

/// <summary>A call on its handler's node. It is also the work item that starts the handler, so that a blocking handler delays no other call.</summary>
internal sealed class IncomingCall(HandlerDriver handler, CancellationToken leadership) : WaitSource<bool>(handler.Context.Scheduler)
{
    private bool _isCanceled;

    public HandlerDriver Handler => handler;

    public ulong Id { get; init; }

    public required PeerInfo Caller { get; init; }

    public required FunctionCodecs Codecs { get; init; }

    public required byte[] Request { get; init; }

    public required int MaxReplyBytes { get; init; }

    /// <summary>Whether the request and the response may have their binary form.</summary>
    public bool SharesBinaryForm { get; init; }

    public required TimeSpan StartedAt { get; init; }

    public TimeSpan? Deadline { get; init; }

    public ActivityContext Trace { get; init; }

    /// <summary>The session that receives the reply. Null for a Rust caller.</summary>
    public InboundSession? Session { get; init; }

    /// <summary>Receives the reply for a Rust caller.</summary>
    public Completion<CallReply>? Completion { get; init; }

    /// <summary>Canceled unless the handler may run on this node.</summary>
    public CancellationToken Leadership => leadership;

    /// <summary>The source has no timer and is never disposed, because the handler may keep its token.</summary>
    public CancellationTokenSource Cancellation { get; } = new();

    /// <summary>The position in the handler's list of running calls.</summary>
    public int Index { get; set; }

    /// <summary>The number of the handler's calls that were running when this call was admitted, including this call.</summary>
    public int Concurrency { get; set; }

    public long MemoryBytes => CallMemory.GetRunningBytes(Request.Length);

    public bool IsCanceled => Volatile.Read(ref _isCanceled);

    /// <summary>Schedules the handler, which may run on this thread when the calling method next awaits.</summary>
    public void Start()
    {
        OnCompleted(static state => _ = ((IncomingCall)state!).Handler.RunAsync((IncomingCall)state), this, 0, ValueTaskSourceOnCompletedFlags.None); // not null
        SucceedAndRunNext(true);
    }

    /// <summary>Cancels the token in another task, because the token's callbacks are application code.</summary>
    public void Cancel()
    {
        if (Interlocked.Exchange(ref _isCanceled, true))
            return;
        _ = handler.Context.Scheduler.StartApplicationCode(() =>
        {
            try
            {
                Cancellation.Cancel();
            }
            catch (AggregateException error)
            {
                handler.LogFailure(this, error);
            }

            return System.Threading.Tasks.Task.CompletedTask;
        });
    }

    protected override void TryCancel(CancellationToken token) => throw new UnreachableException("The work item has no token.");

    protected override void OnReleased() => throw new UnreachableException("The work item has no result.");
}
