using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <content>What collections are called.</content>
public sealed partial class NetworkCollections
{
    /// <summary>What others may learn that a collection is called; null for one with a secret, and for another group.</summary>
    internal string? ToldNameOf(GroupId group)
    {
        lock (_lock)
            return _open.GetValueOrDefault(group) is { Options.Secret: null } instance ? instance.StoreId.Name : null;
    }
}
