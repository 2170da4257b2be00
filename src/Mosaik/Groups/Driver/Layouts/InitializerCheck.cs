using System.Collections.Concurrent;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>
/// Refuses the defaults that a JSON context ignores if it was generated for .NET 10 or earlier. It sets every <c>init</c> property, so an older value
/// that lacks a new property reads as zero, and replicas of two releases then differ. Thread-safe.
/// </summary>
internal sealed class InitializerCheck
{
    private readonly ConcurrentDictionary<Type, bool> _checkedTypes = [];

    /// <summary>Checks each type once. Null stands for a format other than JSON.</summary>
    /// <exception cref="MosaikConfigurationException">The type has such a default.</exception>
    public void Run(JsonTypeInfo? root)
    {
        if (root is not { OriginatingResolver: JsonSerializerContext } || _checkedTypes.ContainsKey(root.Type))
            return;
        var property = root.GetReachableContracts().Select(JsonDefaults.FindIgnoredInitializer).FirstOrDefault(static name => name is not null);
        if (property is not null)
        {
            throw new MosaikConfigurationException(property, "has an initializer that a source-generated JSON context ignores, so a value without the property "
                + "would read as zero or null. Let the context's project target .NET 11, or replace init with set");
        }

        _checkedTypes.TryAdd(root.Type, true);
    }
}
