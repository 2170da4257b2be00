using System.Net;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Networking.Transport;

/// <summary>
/// Races connection attempts to several addresses (Happy Eyeballs, RFC 8305). Attempts start 250 ms apart, or immediately after a failure.
/// The first completed handshake wins, and the others are closed with code 0. A relay is tried 500 ms after the first direct address, or
/// immediately if there is none.
/// </summary>
internal sealed class AddressRace
{
    internal static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>The number of direct addresses tried before the first relay, which gives direct paths a head start.</summary>
    private const int DirectHeadStart = 2;

    private readonly Lock _lock = new();
    private readonly Func<IPEndPoint, CancellationToken, ValueTask<QuicConnection>> _connect;
    private readonly TimeProvider _timeProvider;
    private readonly Signal _changed;
    private QuicConnection? _winner;
    private Exception? _error;
    private int _running;
    private bool _isFinished;

    public AddressRace(
        Func<IPEndPoint, CancellationToken, ValueTask<QuicConnection>> connect,
        TimeProvider timeProvider,
        TaskScheduler scheduler)
    {
        _connect = connect;
        _timeProvider = timeProvider;
        _changed = new Signal(scheduler, timeProvider);
    }

    /// <summary>
    /// Orders the attempts. Relays are interleaved with the direct addresses, so that a long list of direct addresses does not delay the
    /// relays.
    /// </summary>
    public static IReadOnlyList<IPEndPoint> Merge(IReadOnlyList<IPEndPoint> direct, IReadOnlyList<IPEndPoint> relays)
    {
        if (relays.Count == 0)
            return direct;
        var order = new List<IPEndPoint>(direct.Take(DirectHeadStart));
        for (var i = 0; i < Math.Max(relays.Count, direct.Count - DirectHeadStart); i++)
        {
            order.AddRange(relays.Skip(i).Take(1));
            order.AddRange(direct.Skip(DirectHeadStart + i).Take(1));
        }

        return order;
    }

    /// <exception cref="QuicException">All attempts failed. The last failure is rethrown.</exception>
    public async ValueTask<QuicConnection> RunAsync(IReadOnlyList<IPEndPoint> addresses, CancellationToken cancellationToken)
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        var attempts = new List<Task>(addresses.Count);
        try
        {
            var startedAt = _timeProvider.GetTimestamp();
            while (true)
            {
                var (winner, running, error) = ReadState();
                if (winner is not null)
                    return winner;
                var next = attempts.Count;
                if (next == addresses.Count && running == 0)
                    throw error!; // the last attempt has failed
                var wait = Timeout.InfiniteTimeSpan;
                if (next < addresses.Count)
                {
                    wait = next == 0 || running == 0
                        ? TimeSpan.Zero
                        : IntervalBefore(addresses, next) - _timeProvider.GetElapsedTime(startedAt);
                    if (wait <= TimeSpan.Zero)
                    {
                        startedAt = _timeProvider.GetTimestamp();
                        lock (_lock)
                            _running++;
                        attempts.Add(AttemptAsync(addresses[next], stop.Token));
                        continue;
                    }
                }

                await _changed.WaitAsync(wait, cancellationToken).ConfigureAwait(false);
            }
        }
        finally
        {
            lock (_lock)
                _isFinished = true;
            stop.Cancel();
            await Task.WhenAll(attempts).ConfigureAwait(false);
        }
    }

    /// <summary>Returns the delay before an attempt. The first relay waits two intervals even if there is only one direct address.</summary>
    private static TimeSpan IntervalBefore(IReadOnlyList<IPEndPoint> addresses, int next) =>
        addresses[next] is RelayEndPoint && addresses[next - 1] is not RelayEndPoint && next < DirectHeadStart
            ? DirectHeadStart * Interval
            : Interval;

    private (QuicConnection? Winner, int Running, Exception? Error) ReadState()
    {
        lock (_lock)
            return (_winner, _running, _error);
    }

    private async Task AttemptAsync(IPEndPoint address, CancellationToken cancellationToken)
    {
        QuicConnection? connection = null;
        Exception? error = null;
        try
        {
            connection = await _connect(address, cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (e is QuicException or OperationCanceledException)
        {
            error = e;
        }

        lock (_lock)
        {
            _running--;
            if (error is not null)
                _error = error;
            else if (_winner is null && !_isFinished)
                (_winner, connection) = (connection, null);
        }

        _changed.Set();
        if (connection is not null)
            await connection.DisposeAsync().ConfigureAwait(false); // another attempt won
    }
}
