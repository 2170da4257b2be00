using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;

namespace Mosaik.Quic.Recovery;

/// <summary>
/// The frames of one sent packet. Up to <see cref="InlineCapacity"/> frames live in the struct; more are kept in an
/// array rented from a pool, so recording a packet allocates nothing in steady state.
/// </summary>
/// <remarks>
/// This mutable struct has a single owner. Pass it by <c>ref</c> while writing a packet, then transfer it to the sent packet record with
/// <see cref="MoveTo"/>. The final owner calls <see cref="Release"/> exactly once, after which the list is empty and reusable.
/// </remarks>
internal struct SentFrameList
{
    /// <summary>The number of frames stored without renting an array: enough for an ACK, a window update and two STREAM frames.</summary>
    public const int InlineCapacity = 4;

    private InlineArray4<SentFrame> _inline;
    private SentFrame[]? _overflow;   // when not null it holds all frames, the inline ones included
    private int _count;

    public readonly int Count => _count;

    /// <summary>The frame at a position, in the order of writing.</summary>
    public readonly SentFrame this[int index] => AsSpan()[index];

    public void Add(in SentFrame frame)
    {
        if (_overflow is null && _count < InlineCapacity)
        {
            _inline[_count++] = frame;
            return;
        }
        if (_overflow is null || _count == _overflow.Length)
            Grow();
        _overflow![_count++] = frame;
    }

    /// <summary>The frames in the order of writing. The span is valid until the next Add or Release.</summary>
    [UnscopedRef]
    public readonly ReadOnlySpan<SentFrame> AsSpan() =>
        _overflow is null ? ((ReadOnlySpan<SentFrame>)_inline)[.._count] : _overflow.AsSpan(0, _count);

    /// <summary>Moves the frames to an empty list and leaves this list empty. Copies only the used slots.</summary>
    public void MoveTo(ref SentFrameList destination)
    {
        if (_overflow is null)
            ((ReadOnlySpan<SentFrame>)_inline)[.._count].CopyTo(destination._inline);
        destination._overflow = _overflow;
        destination._count = _count;
        _overflow = null;
        _count = 0;
    }

    /// <summary>Empties the list and returns any rented array to the pool.</summary>
    public void Release()
    {
        if (_overflow is not null)
        {
            SentFramePool.Return(_overflow);
            _overflow = null;
        }
        _count = 0;
    }

    private void Grow()
    {
        var newArray = SentFramePool.Rent(Math.Max(SentFramePool.ArrayLength, _count * 2));
        AsSpan().CopyTo(newArray);
        if (_overflow is not null)
            SentFramePool.Return(_overflow);
        _overflow = newArray;
    }
}
