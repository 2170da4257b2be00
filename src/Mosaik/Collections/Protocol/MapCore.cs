using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// The deterministic state machine of a replicated map. It validates and applies set, remove, clear and compare-and-swap commands.
/// </summary>
internal sealed class MapCore(ValueForm keys, ValueForm? comparedValues) : KeyedCore(keys)
{
    /// <summary>The command tags, which are part of the wire format.</summary>
    internal enum Command : uint
    {
        /// <summary>Removes everything.</summary>
        Clear = 0,

        /// <summary>Sets the value of a key.</summary>
        Set = 1,

        /// <summary>Compare-and-swap. Fields: the key, the optional expected value, and the optional new value.</summary>
        CompareExchange = 2,

        /// <summary>Removes a list of keys.</summary>
        Remove = 3,

        /// <summary>Sets the values of several keys.</summary>
        SetMany = 4,

        /// <summary>Carries a <see cref="SnapshotRequest"/>.</summary>
        TakeSnapshot = 5,
    }

    /// <inheritdoc/>
    public override uint SnapshotVariant => (uint)Command.TakeSnapshot;

    /// <inheritdoc/>
    public override int PackedParts => 2;

    /// <inheritdoc/>
    public override byte[] Exchange(StoredItem? expected, StoredItem? replacement) =>
        CommandWriter.Encode((uint)Command.CompareExchange, (expected, replacement), static (ref w, a) =>
        {
            w.Part((a.expected ?? a.replacement)!, 0); // at most one is null
            w.OptionalPart(a.expected, 1);
            w.OptionalPart(a.replacement, 1);
        });

    /// <inheritdoc/>
    protected override bool Run(uint variant, ref CommandReader command)
    {
        switch ((Command)variant)
        {
            case Command.Clear:
                Clear(ref command);
                return true;
            case Command.Set:
                Set(ref command);
                return true;
            case Command.CompareExchange:
                CompareExchange(ref command);
                return true;
            case Command.Remove:
                RemoveKeys(ref command);
                return true;
            case Command.SetMany:
                for (var left = command.Count(); left > 0 && command.IsValid; left--)
                    Set(ref command);
                return true;
            default:
                return false;
        }
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void Set(ref CommandReader command)
    {
        var start = command.Position;
        var key = command.Key(Keys);
        var value = command.Value();
        if (command.ShouldApply)
            Set(new KeyProbe(key), command.Item(start, 2, key, value));
    }

    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    private void Set(scoped in KeyProbe probe, StoredItem item)
    {
        if (Items.TryFind(in probe, out var path, out _))
            Items.Replace(path, probe.Rank, item);
        else
            Items.Insert(path, probe.Rank, item);
    }

    private void CompareExchange(ref CommandReader command)
    {
        var key = command.Key(Keys);
        var expectsValue = command.Option();
        var expected = expectsValue ? command.Value() : default;
        var hasReplacement = command.Option();
        var replacement = hasReplacement ? command.Value() : default;
        if (!command.ShouldApply)
            return;
        var probe = new KeyProbe(key);
        var isFound = Items.TryFind(in probe, out var path, out var item);
        var isExpected = isFound == expectsValue && (item is null || ValueComparison.Matches(item.Part(1), expected, comparedValues, command.HasCompleteMark));
        if (!isExpected)
        {
            command.FailCondition();
            return;
        }

        if (hasReplacement)
            Set(in probe, command.Item(CommandReader.NotContiguous, 2, key, replacement));
        else if (isFound)
            Items.Remove(path);
    }
}
