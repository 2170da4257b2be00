using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;

namespace Mosaik.Quic.Recovery;

/// <summary>
/// Detects duplicate packets with a sliding bitmap of the newest <see cref="Size"/> packet numbers. Older numbers are treated as duplicates
/// (RFC 9000 §12.3). The bitmap takes 128 bytes, and is large enough to tolerate the reordering of several batches of datagrams.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal struct DuplicateWindow
{
    /// <summary>The number of packet numbers tracked, counting back from the largest.</summary>
    public const int Size = 1024;

    private const int WordCount = Size / 64;

    private InlineArray16<ulong> _bits;      // bit (n mod Size) is set if n was received, for n in [_end - Size, _end)
    private ulong _end;     // largest received + 1; 0 = none

    /// <summary>Whether the packet number was already received or is older than the window.</summary>
    public readonly bool IsDuplicate(ulong packetNumber)
    {
        if (packetNumber >= _end)
            return false;
        if (_end - packetNumber > Size)
            return true;
        return (_bits[GetWordIndex(packetNumber)] & GetBitMask(packetNumber)) != 0;
    }

    /// <summary>Marks a number as received; false when it was a duplicate.</summary>
    public bool TryAdd(ulong packetNumber)
    {
        if (IsDuplicate(packetNumber))
            return false;
        if (packetNumber >= _end)
        {
            Advance(packetNumber + 1);
        }
        _bits[GetWordIndex(packetNumber)] |= GetBitMask(packetNumber);
        return true;
    }

    private void Advance(ulong newEnd)
    {
        if (newEnd - _end >= Size)
        {
            ((Span<ulong>)_bits).Clear();
        }
        else
        {
            for (var n = _end; n < newEnd; n++)
                _bits[GetWordIndex(n)] &= ~GetBitMask(n);
        }
        _end = newEnd;
    }

    private static int GetWordIndex(ulong packetNumber) => (int)(packetNumber / 64 % WordCount);

    private static ulong GetBitMask(ulong packetNumber) => 1UL << (int)(packetNumber % 64);
}
