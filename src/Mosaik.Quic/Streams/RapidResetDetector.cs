using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>Detects a peer that repeatedly opens streams and resets them before they are read (a rapid reset attack).</summary>
[StructLayout(LayoutKind.Auto)]
internal struct RapidResetDetector
{
    private const ulong MaxResetsPerSecond = 200;

    private TimeSpan _windowStart;
    private ulong _countAtWindowStart;

    /// <summary>Call after each reset with <see cref="StreamSet.EarlyResetCount"/>. Returns true if the rate limit is exceeded.</summary>
    public bool CheckRateExceeded(TimeSpan now, ulong earlyResetCount)
    {
        if (now - _windowStart >= TimeSpan.FromSeconds(1))
            (_windowStart, _countAtWindowStart) = (now, earlyResetCount);
        return earlyResetCount - _countAtWindowStart > MaxResetsPerSecond;
    }
}
