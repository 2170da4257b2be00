using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

// The layout (schema) of the message type, which the producer sends to its consumers.
internal sealed partial class ProducerDriver<T>
{
    /// <summary>The encoded message layout that is appended to the handshake. It is empty if the codec has no layout.</summary>
    public byte[] LayoutBlock => field ??= EncodeLayout();

    private byte[] EncodeLayout()
    {
        if (_codec is not ILayoutSource { Layout: { } layout })
            return [];
        if (StreamLayout.Encode(layout) is { } block)
            return block;
        StreamsLog.LayoutTooLarge(Context.Logger, Name, layout.Encoded.Length);
        return [];
    }
}
