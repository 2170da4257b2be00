namespace Mosaik.Collections.Protocol;

/// <summary>What maps and sets have in common: items that are found by their keys.</summary>
internal abstract class KeyedCore(ValueForm keys) : CollectionCore
{
    /// <inheritdoc/>
    public override ValueForm Keys => keys;

    /// <summary>Removes everything.</summary>
    protected void Clear(ref readonly CommandReader command)
    {
        if (command.Applies)
            Items.Clear();
    }

    /// <summary>Removes the items of keys, as far as they are there.</summary>
    protected void RemoveKeys(ref CommandReader command)
    {
        for (var left = command.Count(); left > 0 && command.IsGood; left--)
        {
            var key = command.Key(keys);
            if (command.Applies && Items.TryFind(new KeyProbe(key), out var path, out _))
                Items.Remove(path);
            else
                command.Miss();
        }
    }
}
