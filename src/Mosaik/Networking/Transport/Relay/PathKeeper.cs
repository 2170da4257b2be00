using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Networking.Transport.Relay;

/// <summary>
/// Keeps a connection that this node has dialled on the best path there is: away from the relay when a direct address answers, and
/// away from a path on which nothing is heard. Both ends move together, and whoever uses the connection notices nothing. A
/// connection with several paths does most of that by itself; it is told here of addresses that only the catalog has.
/// </summary>
/// <param name="connection">The connection.</param>
/// <param name="peer">Whose addresses are tried.</param>
/// <param name="ways">The direct addresses of the peer, and its relays, as they are known at the moment.</param>
/// <param name="options">Clock and scheduler.</param>
/// <param name="logger">Where moves are told.</param>
#pragma warning disable CA1001 // its source of cancellation has no timer
internal sealed class PathKeeper(
#pragma warning restore CA1001
    QuicConnection connection,
    PeerId peer,
    Func<(IReadOnlyList<IPEndPoint> Direct, IReadOnlyList<IPEndPoint> Relayed)> ways,
    TransportOptions options,
    ILogger logger)
{
    /// <summary>Unanswered probes in a row that make a path a silent one.</summary>
    private const int SilentProbes = 3;

    /// <summary>How often a relayed connection looks whether there is something new.</summary>
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);

    /// <summary>Probes through two routers have had their chance after this and three round trips, or after three times this.</summary>
    private static readonly TimeSpan ProbingTime = TimeSpan.FromMilliseconds(200);

    private readonly MovePlan _plan = new();
    private readonly Signal _wake = new(options.Scheduler, options.TimeProvider);
    private readonly long _epoch = options.TimeProvider.GetTimestamp();
    private CancellationTokenSource _restart = new();
    private int _mustRestart;
    private TimeSpan _arrivedAt;    // on the path in use

    /// <summary>Whose connection it is.</summary>
    public PeerId Peer => peer;

    /// <summary>Called when the connection has moved. On any thread; quick, must not throw.</summary>
    public Action? Moved { get; init; }

    /// <summary>Called again and again while probes find no direct path. Likewise.</summary>
    public Action<RelayEndPoint>? StillRelayed { get; init; }

    /// <summary>There may be ways that were not there before. On any thread.</summary>
    public void Restart()
    {
        Volatile.Write(ref _mustRestart, 1);
        Interlocked.Exchange(ref _restart, new()).Cancel();
        _wake.Set();
    }

    /// <summary>Runs until the connection has ended.</summary>
    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            var last = connection.RemoteEndPoint;
            while (connection.CloseInfo is null)
            {
                if (connection.RemoteEndPoint is var at && !at.Equals(last))
                {
                    RelayLog.Moved(logger, peer, last, at);
                    Moved?.Invoke();
                    (last, _arrivedAt) = (at, options.TimeProvider.GetElapsedTime(_epoch));
                }

                var isSilent = connection.UnansweredProbes >= SilentProbes;
                if (!isSilent && at is not RelayEndPoint)
                    await connection.WaitSilentAsync(SilentProbes, stop).ConfigureAwait(false);
                else
                    await LookAsync(isSilent, stop).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is QuicException or OperationCanceledException)
        {
            // The connection has ended, or the node stops.
        }
    }

    private async ValueTask LookAsync(bool isSilent, CancellationToken stop)
    {
        var now = options.TimeProvider.GetElapsedTime(_epoch);
        var restart = Volatile.Read(ref _restart).Token;
        if (Interlocked.Exchange(ref _mustRestart, 0) != 0)
            _plan.Restart(now);
        var (direct, relayed) = ways();
        var left = connection.RemoteEndPoint;
        var probing = _arrivedAt + ProbingTime + Min(3 * connection.SmoothedRtt, 2 * ProbingTime) - now;
        if (!isSilent && left is RelayEndPoint at && probing <= TimeSpan.Zero)
            StillRelayed?.Invoke(at);
        // A silent path has nothing to lose: a relay is what most likely works, and another one if it was a relay.
        _plan.Update(now, [.. (isSilent ? relayed.Concat(direct) : direct).Where(e => !e.Equals(left))], isSilent);
        if (!_plan.TryNext(now, out var to, out var patience))
        {
            await _wake.WaitAsync(StillRelayed is not null && probing > TimeSpan.Zero ? probing : LookInterval, stop).ConfigureAwait(false);
            return;
        }

        using var time = new CancellationTokenSource(patience, options.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(time.Token, restart, stop);
        try
        {
            await connection.TryMoveAsync(to!, either.Token).ConfigureAwait(false); // there is one
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested)
        {
            // Nobody has answered there in time, or there is a better address.
        }
    }
}
