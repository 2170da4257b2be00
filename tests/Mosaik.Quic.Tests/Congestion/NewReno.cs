using Mosaik.Quic.Congestion;

namespace Mosaik.Quic.Tests.Congestion;

/// <summary>NewReno (RFC 9002 §7.3), the reference controller for tests of loss recovery. The product does not use it.</summary>
internal sealed class NewReno(int maxDatagramSize = 1200) : LossBasedController(maxDatagramSize)
{
    private long _acknowledged;     // bytes towards the next datagram of window

    /// <inheritdoc/>
    protected override void Grow(TimeSpan now, long bytes, TimeSpan smoothedRtt)
    {
        _acknowledged += bytes;
        while (_acknowledged >= Window)
        {
            _acknowledged -= Window;
            Window += MaxDatagramSize;
        }
    }

    /// <inheritdoc/>
    protected override void Reduce(TimeSpan now)
    {
        Window = Math.Max(Window / 2, MinimumWindow);
        SlowStartThreshold = Window;
        _acknowledged = 0;
    }

    /// <inheritdoc/>
    protected override void RestoreStateBeforeReduction()
    {
    }

    /// <inheritdoc/>
    protected override void ResetAfterPersistentCongestion() => _acknowledged = 0;
}
