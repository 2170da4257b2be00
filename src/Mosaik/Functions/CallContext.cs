using Mosaik.Discovery;
using Mosaik.Functions.Driver;
using Mosaik.Primitives;

namespace Mosaik.Functions;

/// <summary>Describes a call to the handler that runs it.</summary>
public sealed class CallContext
{
    private readonly IncomingCall? _call;
    private readonly TimeSpan? _timeRemaining;

    /// <summary>Creates a context for a unit test of a handler.</summary>
    /// <param name="caller">The caller's peer entry. Null (the default) means a fictitious node without tags or tickets.</param>
    /// <param name="timeRemaining">The constant value of <see cref="TimeRemaining"/>. Null (the default) means no deadline.</param>
    /// <param name="cancellationToken">The value of <see cref="CancellationToken"/>.</param>
    public CallContext(PeerEntry? caller = null, TimeSpan? timeRemaining = null, CancellationToken cancellationToken = default)
    {
        caller ??= PeerEntry.CreateLocal("test", SecretKey.FromSeed(new byte[SecretKey.Length]).PeerId, PeerVersion.CreateInitial(0));
        Caller = new PeerInfo(caller, rtt: null);
        _timeRemaining = timeRemaining;
        CancellationToken = cancellationToken;
    }

    internal CallContext(IncomingCall call) => (_call, Caller, CancellationToken) = (call, call.Caller, call.Cancellation.Token);

    /// <summary>The authenticated node that has made the call.</summary>
    public PeerInfo Caller { get; }

    /// <summary>
    /// A token that is canceled when the caller cancels, times out or disconnects, and when <see cref="HandlerOptions.DrainTimeout"/>
    /// expires. Pass the token to nested calls.
    /// </summary>
    public CancellationToken CancellationToken { get; }

    /// <summary>
    /// The time until the caller's deadline, which does not depend on synchronized clocks. Null if the caller is a Rust node, which sends no
    /// deadline.
    /// </summary>
    public TimeSpan? TimeRemaining => _call is { Deadline: { } deadline } ? TimeMath.Max(deadline - _call.Handler.Context.Now, TimeSpan.Zero) : _timeRemaining;
}
