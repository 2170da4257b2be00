using System.Buffers;
using System.Collections.Concurrent;
using System.ComponentModel;
using System.Runtime.CompilerServices;
using Microsoft.Extensions.Caching.Hybrid;
using Microsoft.Extensions.DependencyInjection;
using Mosaik.Postcard;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>A cached value that is returned to multiple callers. Each caller gets its own copy, unless the type is immutable.</summary>
internal sealed class Payload<T>
{
    public static readonly bool IsImmutable = typeof(T) == typeof(string)
        || !RuntimeHelpers.IsReferenceOrContainsReferences<T>()
        || IsMarkedImmutable(Nullable.GetUnderlyingType(typeof(T)) ?? typeof(T));

    private readonly T _sharedValue = default!; // only read if there is no serializer
    private readonly byte[]? _bytes; // set whenever _serializer is
    private readonly IHybridCacheSerializer<T>? _serializer;

    /// <summary>Creates a payload whose callers share one object.</summary>
    public Payload(T value) => _sharedValue = value;

    public Payload(T value, byte[] bytes, IHybridCacheSerializer<T> serializer)
    {
        // Null is not serialized: the serializers of strings and byte arrays reject it.
        if (IsImmutable || value is null)
            _sharedValue = value;
        else
            (_bytes, _serializer) = (bytes, serializer);
    }

    public T Read() => _serializer is null ? _sharedValue : _serializer.Deserialize(new ReadOnlySequence<byte>(_bytes!)); // see _bytes

    private static bool IsMarkedImmutable(Type type) =>
        type.IsSealed && Attribute.GetCustomAttribute(type, typeof(ImmutableObjectAttribute)) is ImmutableObjectAttribute { Immutable: true };
}

/// <summary>
/// Finds the serializer for a type. The last registration wins, as documented for <c>AddSerializer</c> and <c>AddSerializerFactory</c>.
/// </summary>
internal sealed class SerializerResolver(IServiceProvider services)
{
    private readonly IHybridCacheSerializerFactory[] _factories = [.. services.GetServices<IHybridCacheSerializerFactory>().Reverse()];
    private readonly ConcurrentDictionary<Type, object> _byType = new();

    public IHybridCacheSerializer<T> Get<T>() => (IHybridCacheSerializer<T>)_byType.GetOrAdd(typeof(T), static (_, self) => self.Create<T>(), this);

    private IHybridCacheSerializer<T> Create<T>()
    {
        if (services.GetService<IHybridCacheSerializer<T>>() is { } registeredSerializer)
            return registeredSerializer;
        foreach (var factory in _factories)
        {
            if (factory.TryCreateSerializer<T>(out var serializer))
                return serializer;
        }

        throw new InvalidOperationException($"HybridCache has no serializer for {typeof(T).GetDisplayName()}. Register one with AddSerializer.");
    }
}
