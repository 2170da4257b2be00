using System.Runtime.InteropServices;

namespace Mosaik.Quic.Wire;

/// <summary>An inclusive range of packet numbers, as listed in an ACK frame.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct PacketNumberRange(ulong Smallest, ulong Largest);

/// <summary>
/// Lazily decodes the ranges of an ACK frame, newest first, without allocating. <see cref="FrameReader"/> has already validated the bytes.
/// </summary>
internal ref struct AckRangeEnumerator(ulong largest, ulong firstLength, ReadOnlySpan<byte> ranges)
{
    private readonly ReadOnlySpan<byte> _ranges = ranges;
    private ulong _smallest;
    private ulong _largest = largest;
    private ulong _length = firstLength;
    private int _position;
    private bool _isFirstRange = true;

    public readonly PacketNumberRange Current => new(_smallest, _largest);

    /// <summary>Moves to the next older range.</summary>
    public bool MoveNext()
    {
        if (!_isFirstRange)
        {
            if (_position >= _ranges.Length || !VarInt.TryRead(_ranges, ref _position, out var gap)
                || !VarInt.TryRead(_ranges, ref _position, out _length))
            {
                return false;
            }
            _largest = _smallest - gap - 2;   // RFC 9000 §19.3.1
        }
        _isFirstRange = false;
        _smallest = _largest - _length;
        return true;
    }

    public readonly AckRangeEnumerator GetEnumerator() => this;
}
