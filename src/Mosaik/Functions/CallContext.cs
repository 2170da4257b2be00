using Mosaik.Discovery;
using Mosaik.Functions.Driver;
using Mosaik.Primitives;

namespace Mosaik.Functions;

/// <summary>Describes a call to the handler that runs it.</summary>
public sealed class CallContext
{
    private readonly IncomingCall _call;

    internal CallContext(IncomingCall call) => _call = call;

    /// <summary>The authenticated node that has made the call.</summary>
    public PeerInfo Caller => _call.Caller;

    /// <summary>
    /// A token that is canceled when the caller cancels, times out or disconnects, and when <see cref="HandlerOptions.DrainTimeout"/>
    /// expires. Pass the token to nested calls.
    /// </summary>
    public CancellationToken CancellationToken => _call.Cancellation.Token;

    /// <summary>
    /// The time until the caller's deadline, which does not depend on synchronized clocks. Null if the caller is a Rust node, which sends no
    /// deadline.
    /// </summary>
    public TimeSpan? TimeRemaining => _call.Deadline is { } deadline ? TimeMath.Max(deadline - _call.Handler.Context.Now, TimeSpan.Zero) : null;
}
