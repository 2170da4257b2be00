using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Signatures;

namespace Mosaik.Simulation.Costs;

/// <summary>Estimates the size of an object graph by owner. The owner of an object is the last field of the library on the shortest path to it.</summary>
internal sealed class HeapCensus
{
    private const int HeaderBytes = 16;

    private readonly Dictionary<Type, Shape> _shapes = [];
    private readonly HashSet<object> _seen = new(ReferenceEqualityComparer.Instance);
    private readonly Queue<(object Value, string Owner)> _queue = [];

    public static Dictionary<string, long> Take(object root)
    {
        var (census, bytes) = (new HeapCensus(), new Dictionary<string, long>(StringComparer.Ordinal));
        census.Add(root, "root", isInline: false);
        while (census._queue.TryDequeue(out var item))
            CollectionsMarshal.GetValueRefOrAddDefault(bytes, item.Owner, out _) += HeaderBytes + census.Visit(item.Value, item.Owner);
        return bytes;
    }

    /// <summary>Empties the caches that expire in real time, whose size would follow the machine's speed. The soak with real processes covers them.</summary>
    public static void ClearRealTimeCaches()
    {
        SignatureCache.Shared.Clear();
        VerifiedPayloadCache.Shared.Clear();
    }

    private void Add(object? value, string owner, bool isInline)
    {
        if (value is null or MemberInfo)
            return;
        if (isInline)
            Visit(value, owner);
        else if (_seen.Add(value))
            _queue.Enqueue((value, owner));
    }

    private long Visit(object value, string owner)
    {
        if (value is string text)
            return sizeof(char) * text.Length;
        if (value is Array array && array.GetType().GetElementType() is { } element)
        {
            if (HasReferences(element))
            {
                foreach (var item in array)
                    Add(item, owner, element.IsValueType);
            }

            return array.LongLength * RuntimeHelpers.SizeOf(element.TypeHandle);
        }

        var shape = GetShape(value.GetType());
        foreach (var (field, name) in shape.References)
            Add(field.GetValue(value), name ?? owner, field.FieldType.IsValueType);
        return shape.Bytes;
    }

    private bool HasReferences(Type type) =>
        type is { IsPrimitive: false, IsPointer: false, IsFunctionPointer: false } && (!type.IsValueType || GetShape(type).References.Length > 0);

    private Shape GetShape(Type type)
    {
        if (_shapes.TryGetValue(type, out var shape))
            return shape;
        List<FieldInfo> fields = [];
        for (var part = type; part is not null; part = part.BaseType)
            fields.AddRange(part.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly));

        // Generic types are containers, such as trees. The field that holds a container says more than the container's own fields.
        var isOwner = type is { IsGenericType: false, IsValueType: false } && type.Namespace?.StartsWith("Mosaik", StringComparison.Ordinal) == true;
        return _shapes[type] = new Shape(
            fields.Sum(static field => RuntimeHelpers.SizeOf(field.FieldType.TypeHandle)),
            [.. fields.Where(field => HasReferences(field.FieldType)).Select(field => (field, isOwner ? $"{type.Name}.{field.Name.TrimStart('<').Split('>')[0]}" : null))]);
    }

    private sealed record Shape(int Bytes, (FieldInfo Field, string? Name)[] References);
}
