using System.Runtime.InteropServices;

namespace Mosaik.Quic.Paths;

/// <summary>A fixed-window rate limiter.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct RateWindow(int limit, TimeSpan duration)
{
    private TimeSpan _start = TimeSpan.MinValue;
    private int _count;

    /// <summary>Acquires a permit. Returns false if the limit for the current window has been reached.</summary>
    public bool TryAcquire(TimeSpan now)
    {
        if (_start == TimeSpan.MinValue || now - _start >= duration)
        {
            _start = now;
            _count = 0;
        }
        if (_count >= limit)
            return false;
        _count++;
        return true;
    }
}
