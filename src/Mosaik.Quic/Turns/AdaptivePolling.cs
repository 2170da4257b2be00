using System.Runtime.InteropServices;

namespace Mosaik.Quic.Turns;

/// <summary>
/// Decides how long the receive thread polls before it blocks: briefly at high packet rates, and always for at least the configured busy
/// polling time.
/// </summary>
/// <remarks>
/// At high rates, blocking and waking takes about as long as the gap between datagrams, and also slows the sender. More importantly, Linux
/// tends to wake a receiver on the sender's core, where it waits while another core is idle. A polling thread keeps its core.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal struct AdaptivePolling
{
    /// <summary>The polling time at high rates: about the gap between two bursts of a timer-driven sender.</summary>
    private static readonly TimeSpan BurstPollTime = TimeSpan.FromMicroseconds(100);

    /// <summary>The rate counts as high when the average interval is below this.</summary>
    private static readonly TimeSpan HighRateInterval = TimeSpan.FromMicroseconds(30);

    /// <summary>A longer interval resets the average to this value, so polling resumes only after dozens of datagrams.</summary>
    private static readonly TimeSpan MaxInterval = TimeSpan.FromMilliseconds(1);

    /// <summary>Each new interval contributes 1/Weight to the moving average.</summary>
    private const int Weight = 16;

    private readonly TimeSpan _minPollTime;
    private TimeSpan _interval = MaxInterval;

    /// <summary>Starts at a low estimated rate.</summary>
    /// <param name="minPollTime">The minimum polling time.</param>
    public AdaptivePolling(TimeSpan minPollTime) => _minPollTime = minPollTime;

    /// <summary>How long to poll after the last datagram.</summary>
    public readonly TimeSpan PollTime => _interval < HighRateInterval && _minPollTime < BurstPollTime ? BurstPollTime : _minPollTime;

    /// <summary>Updates the average interval.</summary>
    /// <param name="count">The number of datagrams received; at least one.</param>
    /// <param name="elapsed">The time since the previous batch.</param>
    public void OnArrived(int count, TimeSpan elapsed)
    {
        var sample = elapsed / count;
        _interval = sample < MaxInterval ? _interval + ((sample - _interval) / Weight) : MaxInterval;
    }
}
