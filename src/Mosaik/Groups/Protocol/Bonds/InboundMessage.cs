using System.Buffers;
using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>A received Raft message without its bond tag, which a bond's reader passes to the group's driver.</summary>
/// <remarks>A message gets a dedicated array if the Raft core retains slices of it. All others use a pooled buffer.</remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly struct InboundMessage
{
    private readonly byte[] _buffer;
    private readonly int _length;
    private readonly bool _isBorrowed;

    private InboundMessage(byte[] buffer, int length, bool isBorrowed)
    {
        _buffer = buffer;
        _length = length;
        _isBorrowed = isBorrowed;
    }

    public ReadOnlyMemory<byte> Bytes => _buffer.AsMemory(0, _length);

    /// <summary>Copies a message out of the receive buffer.</summary>
    public static InboundMessage Copy(ReadOnlySpan<byte> message, bool keepsStateSync)
    {
        if (RaftWire.IsKept(message, keepsStateSync))
            return new InboundMessage(message.ToArray(), message.Length, isBorrowed: false);
        var buffer = ArrayPool<byte>.Shared.Rent(message.Length);
        message.CopyTo(buffer);
        return new InboundMessage(buffer, message.Length, isBorrowed: true);
    }

    /// <summary>Returns a pooled buffer, after the Raft core has handled the message.</summary>
    public void Release()
    {
        if (_isBorrowed)
            ArrayPool<byte>.Shared.Return(_buffer);
    }
}
