using System.Runtime.InteropServices;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol.Broadcasting;

namespace Mosaik.Streams.Driver.Broadcasting;

/// <summary>An item in a broadcast listener's queue: a received message, a loss marker or a disconnect marker.</summary>
/// <param name="Sender">The sender.</param>
/// <param name="Header">The message's header. Null for a marker. A message whose header is unreadable becomes a loss marker.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct BroadcastEnvelope<T>(PeerId Sender, BroadcastHeader? Header)
{
    /// <summary>Whether this item marks the close of the sender's connection.</summary>
    public bool IsDisconnect { get; init; }

    /// <summary>Whether the message that the header refers to was sent before this node started listening.</summary>
    public bool PredatesListener { get; init; }

    /// <summary>Whether <see cref="Message"/> contains a successfully decoded message.</summary>
    public bool HasMessage { get; init; }

    public T? Message { get; init; }
}
