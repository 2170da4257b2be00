using Mosaik.Codecs.Protocol;

namespace Mosaik.Collections.Protocol;

/// <summary>The base class of the state machines of maps and sets, whose items are found by key.</summary>
internal abstract class KeyedCore(ValueForm keys) : CollectionCore
{
    /// <inheritdoc/>
    public override ValueForm Keys => keys;

    protected void Clear(ref readonly CommandReader command)
    {
        if (command.ShouldApply)
            Items.Clear();
    }

    protected void RemoveKeys(ref CommandReader command)
    {
        for (var left = command.Count(); left > 0 && command.IsValid; left--)
        {
            var key = command.Key(keys);
            if (command.ShouldApply && Items.TryFind(new KeyProbe(key), out var path, out _))
                Items.Remove(path);
            else
                command.FailCondition();
        }
    }
}
