using System.Runtime.InteropServices;

namespace Mosaik.Quic.Scheduling;

/// <summary>
/// Decides how long the receive thread polls the socket before it blocks. The thread always polls for the configured minimum time. At high
/// packet rates, it polls for at least 100 µs.
/// </summary>
/// <remarks>
/// At high rates, blocking and waking the thread takes about as long as the gap between datagrams, and also slows the sender. More
/// importantly, Linux tends to wake the receive thread on the sending thread's CPU core, where the receive thread must wait even if another
/// core is idle. A polling thread stays on its own core.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal struct AdaptivePolling
{
    /// <summary>The polling time at high rates: about the gap between two bursts of a timer-driven sender.</summary>
    private static readonly TimeSpan BurstPollTime = TimeSpan.FromMicroseconds(100);

    /// <summary>The packet rate is considered high when the average interval between datagrams is below this value.</summary>
    private static readonly TimeSpan HighRateInterval = TimeSpan.FromMicroseconds(30);

    /// <summary>
    /// The cap on the average interval. One longer gap resets the average to the cap, and it then takes dozens of datagrams to detect a
    /// high rate again.
    /// </summary>
    private static readonly TimeSpan MaxInterval = TimeSpan.FromMilliseconds(1);

    /// <summary>Each new interval contributes 1/Weight to the moving average.</summary>
    private const int Weight = 16;

    private readonly TimeSpan _minPollTime;
    private TimeSpan _averageInterval = MaxInterval;

    public AdaptivePolling(TimeSpan minPollTime) => _minPollTime = minPollTime;

    /// <summary>How long to poll after the last datagram.</summary>
    public readonly TimeSpan PollTime => _averageInterval < HighRateInterval && _minPollTime < BurstPollTime ? BurstPollTime : _minPollTime;

    /// <summary>Updates the average interval.</summary>
    /// <param name="count">The number of datagrams received; at least one.</param>
    /// <param name="elapsed">The time since the previous batch.</param>
    public void OnDatagramsReceived(int count, TimeSpan elapsed)
    {
        var sample = elapsed / count;
        _averageInterval = sample < MaxInterval ? _averageInterval + ((sample - _averageInterval) / Weight) : MaxInterval;
    }
}
