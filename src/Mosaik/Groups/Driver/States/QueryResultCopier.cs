using System.Collections;
using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// Copies the result of a local query, because the caller reads it while the group applies further commands. It copies field by field, which
/// unlike a serializer keeps the order and the comparers of collections. It does not copy immutable objects, static instances, ignored members,
/// the keys of hash tables, or services such as streams and tasks.
/// </summary>
[UnconditionalSuppressMessage("Trimming", "IL2070", Justification = "Trimming removes only members that the application does not use.")]
[UnconditionalSuppressMessage("AOT", "IL3050", Justification = "Native AOT makes no copies.")]
internal sealed class QueryResultCopier
{
    private static readonly ConditionalWeakTable<Type, Plan> Plans = [];

    private readonly Dictionary<object, object> _copies = new(ReferenceEqualityComparer.Instance);
    private readonly Stack<object> _shallowCopies = []; // a linked list would overflow the call stack

    /// <exception cref="InvalidOperationException">The result has a lazy sequence whose declared type cannot hold an array.</exception>
    public static T Copy<T>(T result)
    {
        if (result is null || !RuntimeFeature.IsDynamicCodeSupported || GetPlan(typeof(T).IsValueType ? typeof(T) : result.GetType()).IsShared)
            return result;
        var copier = new QueryResultCopier();
        var copy = copier.CopyShallowly(result, typeof(T));
        while (copier._shallowCopies.TryPop(out var shallowCopy))
            copier.CopyMembers(shallowCopy);
        return (T)copy;
    }

    private static Plan GetPlan(Type type) => Plans.GetValue(type, static type => new(type));

    [UnsafeAccessor(UnsafeAccessorKind.Method, Name = nameof(MemberwiseClone))]
    private static extern object Clone(object original);

    private object CopyShallowly(object original, Type declaredType)
    {
        var plan = GetPlan(original.GetType());
        if (plan.IsShared || plan.IsStaticInstance(original))
            return original;
        if (plan.LazyItemType is { } itemType)
            return Enumerate((IEnumerable)original, itemType, declaredType);
        if (original is ValueType)
            return CopyMembers(Clone(original)); // it is stored by value, so it must be complete
        if (_copies.TryGetValue(original, out var copy))
            return copy;

        // The hash code of a key may depend on its identity.
        foreach (var key in plan.HasReferenceKeys ? (original as IDictionary)?.Keys ?? (IEnumerable)original : Array.Empty<object>())
        {
            if (key is not null)
                _copies[key] = key;
        }

        copy = _copies[original] = Clone(original);
        _shallowCopies.Push(copy);
        return copy;
    }

    private Array Enumerate(IEnumerable sequence, Type itemType, Type declaredType)
    {
        if (!declaredType.IsAssignableFrom(itemType.MakeArrayType()))
        {
            throw new InvalidOperationException($"The query's result has a lazy {declaredType.GetDisplayName()}, which cannot be copied, so later "
                + "commands would change it. Declare the sequence as IEnumerable<T>, or return a list.");
        }

        object?[] items = [.. sequence.Cast<object?>()];
        var array = Array.CreateInstance(itemType, items.Length);
        for (var i = 0; i < items.Length; i++)
            array.SetValue(items[i], i);
        _shallowCopies.Push(array);
        return array;
    }

    private object CopyMembers(object copy)
    {
        var plan = GetPlan(copy.GetType());
        foreach (var field in plan.Fields)
        {
            if (field.GetValue(copy) is { } value)
                field.SetValue(copy, CopyShallowly(value, field.FieldType));
        }

        if (copy is not Array array || plan.ElementType is not { } elementType)
            return copy;
        var indexes = new int[array.Rank];
        for (var i = 0; i < array.Length; i++)
        {
            for (var (dimension, rest) = (array.Rank - 1, i); dimension >= 0; dimension--)
                (rest, indexes[dimension]) = Math.DivRem(rest, array.GetLength(dimension));
            if (array.GetValue(indexes) is { } element)
                array.SetValue(CopyShallowly(element, elementType), indexes);
        }

        return copy;
    }

    private sealed class Plan
    {
        private readonly FieldInfo[] _staticInstanceFields;

        public Plan(Type type)
        {
            var interfaces = Array.FindAll(type.GetInterfaces(), static contract => contract.IsGenericType);
            var isLazy = type.IsAssignableTo(typeof(IEnumerator)) && type.IsAssignableTo(typeof(IEnumerable));
            LazyItemType = isLazy ? FindArgument(typeof(IEnumerable<>)) ?? typeof(object) : null;
            var isComparer = (FindArgument(typeof(IComparer<>)) ?? FindArgument(typeof(IEqualityComparer<>))) is not null;
            var isService = type.IsAssignableTo(typeof(IDisposable)) || type.IsAssignableTo(typeof(IAsyncDisposable));
            IsShared = !isLazy && (isComparer || isService || !IsData(type) || Immutability.IsImmutable(type));
            var keyType = FindArgument(typeof(IDictionary<,>)) ?? FindArgument(typeof(ISet<>)) ?? FindArgument(typeof(ILookup<,>));
            HasReferenceKeys = keyType is not null && !Immutability.IsImmutable(keyType) && !type.Name.Contains("Sorted", StringComparison.Ordinal);
            ElementType = type.IsArray && type.GetElementType() is { } element && !Immutability.IsImmutable(element) ? element : null;
            Fields = IsShared || isLazy
                ? []
                : [.. CopyComparer.GetUnignoredFields(type).Where(static field => !Immutability.IsImmutable(field.FieldType))];
            _staticInstanceFields = type.IsValueType || type.IsArray ? [] : Array.FindAll(
                type.GetFields(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.FlattenHierarchy),
                field => field.IsInitOnly && field.FieldType.IsAssignableFrom(type));

            Type? FindArgument(Type definition) => Array.Find(interfaces, contract => contract.GetGenericTypeDefinition() == definition)?.GenericTypeArguments[0];
        }

        public bool IsShared { get; }

        public bool HasReferenceKeys { get; }

        /// <summary>The item type of an iterator or a LINQ query; otherwise null.</summary>
        public Type? LazyItemType { get; }

        /// <summary>The element type of an array whose elements may be mutable; otherwise null.</summary>
        public Type? ElementType { get; }

        /// <summary>The fields whose values may be mutable.</summary>
        public FieldInfo[] Fields { get; }

        public bool IsStaticInstance(object value) =>
            _staticInstanceFields.Length > 0 && _staticInstanceFields.Any(field => ReferenceEquals(field.GetValue(null), value));

        private static bool IsData(Type type) => !type.IsAssignableTo(typeof(Delegate)) && !type.IsAssignableTo(typeof(Exception))
            && (!MemberStorage.IsFrameworkType(type) || type.IsValueType || type.IsArray || type == typeof(StringBuilder) || type.IsAssignableTo(typeof(ITuple))
                || type.Namespace is "System.Linq" or "System.Text.Json.Nodes" || $"{type.Namespace}.".StartsWith("System.Collections.", StringComparison.Ordinal));
    }
}
