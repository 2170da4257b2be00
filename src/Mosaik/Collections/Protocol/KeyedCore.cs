using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>The base class of the state machines of maps and sets, whose items are found by key.</summary>
/// <remarks><see cref="CommandReader.ShouldApply"/> is false if the command is malformed, or is only being validated.</remarks>
internal abstract class KeyedCore(CanonicalCodec keyCodec) : CollectionCore
{
    public override CanonicalCodec KeyCodec => keyCodec;

    protected void Clear(ref readonly CommandReader command)
    {
        if (command.ShouldApply)
            Items.Clear();
    }

    protected void RemoveKeys(ref CommandReader command)
    {
        for (var remainingCount = command.ReadCount(); remainingCount > 0 && command.IsValid; remainingCount--)
        {
            var key = command.ReadKey(keyCodec);
            if (command.ShouldApply && Items.TryFind(new KeyProbe(key), out var path, out _))
                Items.Remove(path);
            else
                command.FailCondition(); // records that this removal had no effect
        }
    }
}
