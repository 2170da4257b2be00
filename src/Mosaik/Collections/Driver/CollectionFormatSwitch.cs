using Mosaik.Codecs.Protocol;
using Mosaik.Collections.Protocol;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Primitives;

namespace Mosaik.Collections.Driver;

/// <summary>Changes the format of a collection's values.</summary>
/// <param name="choice">Decides on the format.</param>
/// <param name="codec">The codec with which the collection is opened.</param>
/// <param name="createCodec">Creates the codec of a format.</param>
internal sealed class CollectionFormatSwitch(FormatChoice choice, ValueCodec codec, Func<DatumFormat, ValueCodec> createCodec) : FormatSwitch(choice)
{
    private volatile ValueCodec _current = codec;
    private ValueCodec _previous = codec; // there are only two formats

    /// <summary>The state machine, which knows where a command has its values.</summary>
    public CollectionCore Core { get; set; } = null!; // set before the group is joined

    /// <summary>Returns the layouts of a codec, and the action that makes the collection use it.</summary>
    public Func<ValueCodec, (GroupLayouts? Layouts, Action Commit)> PrepareCollection { get; set; } = null!; // set before the group is joined

    public override DatumFormat Format => _current.Format;

    public override ReadOnlyMemory<byte> Convert(ReadOnlyMemory<byte> payload, bool isQuery) =>
        Core.ConvertValues(payload, value => _previous.ConvertTo(_current, value.Span));

    protected override (GroupLayouts? Layouts, Action Commit) Prepare(DatumFormat format)
    {
        var next = createCodec(format);
        var (layouts, commit) = PrepareCollection(next);
        return (layouts, commit + (() => (_previous, _current, Core.ValueNormalizer) = (_current, next, next.ComparisonNormalizer)));
    }
}
