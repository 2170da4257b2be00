using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>The deterministic state machine of a register, which holds at most one value. The last write wins.</summary>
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
                // The register must be empty if no value is expected, and must otherwise hold the expected value. A marker byte at the
                // end of the command means that the expected value is complete, including fields that the sender does not know.
                var isMatch = expectsValue == Items.Count > 0
                    && (!expectsValue || ValueComparison.Matches(Items[0].GetPart(0), expected, valueNormalizer, command.IsAtCompleteValueMarker));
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
            return;
        Items.Clear();
        if (item is not null)
            Items.Add(0, item); // a single value needs no sort key
    }
}
