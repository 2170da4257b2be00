using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

// What the producer tells its consumers about the type of its datums.
internal sealed partial class ProducerDriver<T>
{
    /// <summary>The end of the handshake; empty for a codec without a layout.</summary>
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
