using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>Changes the format of an application's state machine.</summary>
internal sealed class MachineFormatSwitch<TCommand, TQuery, TResult>(
    FormatChoice choice, StateMachineAdapter<TCommand, TQuery, TResult> adapter, GroupContext context) : FormatSwitch(choice)
{
    private MachineCodecs<TCommand, TQuery, TResult> _previous = adapter.Codecs; // there are only two formats

    public override DatumFormat Format => adapter.Codecs.Format;

    public override ReadOnlyMemory<byte> Convert(ReadOnlyMemory<byte> payload, bool isQuery)
    {
        if (isQuery)
            return Convert(payload.Span, _previous.Query, adapter.Codecs.Query, int.MaxValue).ToArray();
        var command = payload.Span;
        adapter.TryStripHeaders(ref command, out _);
        var maxBytes = CommandEncoder.GetLimit(context.Options.MaxCommandBytes);
        return (byte[])[.. payload.Span[..^command.Length], .. Convert(command, _previous.Command, adapter.Codecs.Command, maxBytes)];
    }

    protected override (GroupLayouts? Layouts, Action Commit) Prepare(DatumFormat format)
    {
        var codecs = adapter.CreateCodecs(format).AttachTo(context.NodeContext);
        return (codecs.CreateLayouts(), () => (_previous, adapter.Codecs) = (adapter.Codecs, codecs));
    }

    private static ReadOnlySpan<byte> Convert<T>(ReadOnlySpan<byte> bytes, IDatumCodec<T> from, IDatumCodec<T> to, int maxBytes)
    {
        if (!from.TryDecode(bytes, out var value))
            throw new MosaikDecodeException($"a waiting call is not a valid {typeof(T).GetDisplayName()}", 0);
        var buffer = new LimitedBuffer();
        CommandEncoder.Encode(to, value, buffer, maxBytes);
        return buffer.Bytes.WrittenSpan;
    }
}
