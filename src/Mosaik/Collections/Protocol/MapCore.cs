using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// The deterministic state machine of a replicated map. A stored item has two serialized parts: the key (0) and the value (1).
/// Each handler first reads its command, which validates it. The handler changes the map only if <c>command.ShouldApply</c> is true.
/// </summary>
/// <param name="keyCodec">Gives equal keys the same bytes.</param>
/// <param name="valueNormalizer">If not null, lets compare-and-swap recognize equal values that have different bytes.</param>
internal sealed class MapCore(CanonicalCodec keyCodec, CanonicalCodec? valueNormalizer) : KeyedCore(keyCodec)
{
    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        Clear = 0,

        Set = 1,

        /// <summary>Compare-and-swap. Fields: the key, the optional expected value, and the optional new value.</summary>
        CompareExchange = 2,

        /// <summary>Removes a list of keys.</summary>
        Remove = 3,

        SetMany = 4,

        /// <summary>Carries a <see cref="SnapshotRequest"/>. It is handled by the base class.</summary>
        TakeSnapshot = 5,
    }

    public override CanonicalCodec? ValueNormalizer { get; set; } = valueNormalizer;

    public override uint SnapshotCommandTag => (uint)Command.TakeSnapshot;

    public override int PackedPartCount => 2;

    public override byte[] EncodeReplacement(StoredItem? expected, StoredItem? replacement) =>
        CommandWriter.Encode((uint)Command.CompareExchange, (expected, replacement), static (ref w, args) =>
        {
            const int KeyPart = 0, ValuePart = 1;
            w.WritePart((args.expected ?? args.replacement)!, KeyPart); // at most one is null
            w.WriteOptionalPart(args.expected, ValuePart);
            w.WriteOptionalPart(args.replacement, ValuePart);
        });

    protected override void Execute(uint tag, ref CommandReader command)
    {
        switch ((Command)tag)
        {
            case Command.Clear:
                Clear(ref command);
                break;
            case Command.Set:
                Set(ref command);
                break;
            case Command.CompareExchange:
                CompareExchange(ref command);
                break;
            case Command.Remove:
                RemoveKeys(ref command);
                break;
            case Command.SetMany:
                for (var remainingCount = command.ReadCount(); remainingCount > 0 && command.IsValid; remainingCount--)
                    Set(ref command);
                break;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void Set(ref CommandReader command)
    {
        var start = command.Position;
        var key = command.ReadKey(KeyCodec);
        var value = command.ReadValue();

        // The item's 2 parts are adjacent in the command, from "start". In CompareExchange they are not contiguous.
        if (command.ShouldApply)
            Items.Upsert(new KeyProbe(key), command.CreateItem(start, 2, key, value));
    }

    private void CompareExchange(ref CommandReader command)
    {
        var key = command.ReadKey(KeyCodec);
        var expectsValue = command.ReadOptionTag();
        var expected = expectsValue ? command.ReadValue() : default;
        var hasReplacement = command.ReadOptionTag();
        var replacement = hasReplacement ? command.ReadValue() : default;
        if (!command.ShouldApply)
            return;
        var probe = new KeyProbe(key);
        var isFound = Items.TryFind(in probe, out var path, out var item);

        // The key must be absent as expected, or have the expected value. A writer may omit trailing fields that it does
        // not know, so the comparison tolerates that, unless a marker byte at the end of the command says that the value is complete.
        var isMatch = isFound == expectsValue
            && (item is null || ValueComparison.Matches(item.GetPart(1), expected, ValueNormalizer, command.IsAtCompleteValueMarker));
        if (!isMatch)
        {
            command.FailCondition();
            return;
        }

        if (hasReplacement)
            Items.Upsert(in probe, command.CreateItem(CommandReader.NotContiguous, partCount: 2, key, replacement));
        else if (isFound)
            Items.Remove(path);
    }
}
