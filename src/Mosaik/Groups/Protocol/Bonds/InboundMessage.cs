using System.Buffers;
using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>A received Raft message with its leading tag byte removed. The connection's receive loop passes it to the group's driver.</summary>
/// <remarks>A message is copied into a dedicated array if the Raft core will retain slices of it, and into a pooled buffer otherwise.</remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly struct InboundMessage(byte[] buffer, int length, bool isPooled)
{
    public ReadOnlyMemory<byte> Bytes => buffer.AsMemory(0, length);

    public static InboundMessage Copy(ReadOnlySpan<byte> message, bool retainsSyncMessages)
    {
        if (RaftWire.IsRetained(message, retainsSyncMessages))
            return new InboundMessage(message.ToArray(), message.Length, isPooled: false);
        var rented = ArrayPool<byte>.Shared.Rent(message.Length);
        message.CopyTo(rented);
        return new InboundMessage(rented, message.Length, isPooled: true);
    }

    /// <summary>Returns the buffer to the pool, if it is pooled. Call this method after the Raft core has handled the message.</summary>
    public void Release()
    {
        if (isPooled)
            ArrayPool<byte>.Shared.Return(buffer);
    }
}
