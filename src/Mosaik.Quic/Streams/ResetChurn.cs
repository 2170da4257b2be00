using System.Runtime.InteropServices;

namespace Mosaik.Quic.Streams;

/// <summary>Notices a peer that opens streams and resets them before anything of them was read, again and again.</summary>
[StructLayout(LayoutKind.Auto)]
internal struct ResetChurn
{
    private const ulong MaxPerSecond = 200;

    private TimeSpan _secondStart;
    private ulong _resetsBefore;

    /// <summary>A stream was reset; <paramref name="earlyResets"/> is <see cref="StreamSet.EarlyResets"/>.</summary>
    public bool IsTooFast(TimeSpan now, ulong earlyResets)
    {
        if (now - _secondStart >= TimeSpan.FromSeconds(1))
            (_secondStart, _resetsBefore) = (now, earlyResets);
        return earlyResets - _resetsBefore > MaxPerSecond;
    }
}
