using System.Diagnostics;
using Mosaik.Functions.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Functions.Driver;

/// <summary>A call on its caller's node.</summary>
internal sealed class OutgoingCall : RoutedCall
{
    public OutgoingCall(CallerDriver caller, byte[] request, TimeSpan timeout)
        : base(request, caller.Key.IsIdempotent, caller.Context.Now, timeout)
    {
        Caller = caller;
        Result = new Waiter(this, caller.Context.Scheduler);
    }

    public CallerDriver Caller { get; }

    public Activity? Span { get; } = Activity.Current is { IdFormat: ActivityIdFormat.W3C } span ? span : null;

    public WaitSource<CallReply> Result { get; }

    /// <summary>The position in the caller's list of pending calls.</summary>
    public int Index { get; set; }

    /// <summary>The session of the current attempt or null, and the attempt's id in that session.</summary>
    public (OutboundSession? Session, ulong Id) Attempt { get; set; }

    /// <summary>Cancels the current attempt if its handler is a Rust node.</summary>
    public CancellationTokenSource? RustAttempt { get; set; }

    /// <summary>The last explanation that a handler or a lost connection has given.</summary>
    public string? Problem { get; set; }

    private sealed class Waiter(OutgoingCall call, TaskScheduler scheduler) : WaitSource<CallReply>(scheduler)
    {
        protected override void TryCancel(CancellationToken token) => call.Caller.Cancel(call, token);

        protected override void OnReleased()
        {
            // The waiter is not reused.
        }
    }
}
