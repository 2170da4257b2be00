using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>Detects a peer that repeatedly opens streams and resets them before they are read (a rapid reset attack).</summary>
[StructLayout(LayoutKind.Auto)]
internal struct RapidResetDetector
{
    private const ulong MaxPerSecond = 200;

    private TimeSpan _secondStart;
    private ulong _resetsBefore;

    /// <summary>Call after each reset with <see cref="StreamSet.EarlyResets"/>. Returns true if the rate limit is exceeded.</summary>
    public bool IsTooFast(TimeSpan now, ulong earlyResets)
    {
        if (now - _secondStart >= TimeSpan.FromSeconds(1))
            (_secondStart, _resetsBefore) = (now, earlyResets);
        return earlyResets - _resetsBefore > MaxPerSecond;
    }
}
