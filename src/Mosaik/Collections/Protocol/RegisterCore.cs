using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>The deterministic state machine of a register, which holds at most one value. The last write wins.</summary>
/// <remarks>A register has at most one stored item, whose only part (part 0) is the value.</remarks>
/// <param name="valueNormalizer">Lets a compare-and-swap match different encodings of a value. If null, only identical bytes match.</param>
internal sealed class RegisterCore(CanonicalCodec? valueNormalizer) : CollectionCore
{
    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        Write = 0,

        /// <summary>Compare-and-swap. Fields: the optional expected value and the optional new value.</summary>
        CompareExchange = 1,

        Clear = 2,

        /// <summary>Carries a <see cref="SnapshotRequest"/>.</summary>
        TakeSnapshot = 3,
    }

    public override CanonicalCodec? ValueNormalizer { get; set; } = valueNormalizer;

    public override uint SnapshotCommandTag => (uint)Command.TakeSnapshot;

    public override StoredItem? ReadItem(ref CommandReader reader, out ulong rank) => ReadSingleValue(ref reader, out rank);

    public override byte[] EncodeReplacement(StoredItem? expected, StoredItem? replacement) =>
        CommandWriter.Encode((uint)Command.CompareExchange, (expected, replacement), static (ref w, args) =>
        {
            w.WriteOptionalPart(args.expected, 0);
            w.WriteOptionalPart(args.replacement, 0);
        });

    protected override void Execute(uint tag, ref CommandReader command)
    {
        switch ((Command)tag)
        {
            case Command.Write:
                Write(ReadItem(ref command, out _), ref command);
                break;
            case Command.CompareExchange:
                var expectsValue = command.ReadOptionTag();
                var expected = expectsValue ? command.ReadValue() : default;
                var replacement = command.ReadOptionTag() ? ReadItem(ref command, out _) : null;
                var hasValue = Items.Count > 0;

                // A stored value may have trailing fields from a newer application version. The command ends with a marker byte if the
                // expected value includes such fields too.
                var isMatch = expectsValue == hasValue
                    && (!expectsValue || ValueComparison.Matches(Items[0].GetPart(0), expected, ValueNormalizer, command.IsAtCompleteValueMarker));
                if (isMatch)
                    Write(replacement, ref command);
                else
                    command.FailCondition();
                break;
            case Command.Clear:
                Write(item: null, ref command);
                break;
        }
    }

    private void Write(StoredItem? item, ref CommandReader command)
    {
        if (!command.ShouldApply)
            return; // the command is malformed, or is only being validated
        Items.Clear();
        if (item is not null)
            Items.Add(0, item); // a single value needs no sort key
    }
}
