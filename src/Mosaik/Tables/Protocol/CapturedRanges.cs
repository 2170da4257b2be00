using System.Reflection;
using System.Runtime.CompilerServices;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Finds the ranges that a transaction's function has left in a captured variable or in its result, where the caller can read them after the
/// commit. The search is bounded. A range that it misses rejects reads of unvalidated rows, so a miss never causes a wrong result.
/// </summary>
internal static class CapturedRanges
{
    private const int MaxCapturedValues = 128, MaxCapturedElements = 16, MaxResultValues = 1024;

    private static readonly ConditionalWeakTable<Type, FieldInfo[]> FieldsByType = [];

    public static IEnumerable<RangeRead> Find(Delegate? function) => Search(function?.Target, MaxCapturedValues, MaxCapturedElements)
        .Select(static value => (value as ILazyRange)?.Read).OfType<RangeRead>();

    /// <summary>Returns true only if a complete search has found no range in a result. Native AOT can hide fields from the search.</summary>
    public static bool AreAbsentFrom(object? result) =>
        RuntimeFeature.IsDynamicCodeSupported && Search(result, MaxResultValues, MaxResultValues).All(static value => value is IDecodedRow);

    // Returns this library's objects, which lead only to ranges or into the node. A last item of null means that the search is incomplete.
    private static IEnumerable<object?> Search(object? root, int maxValues, int maxElements)
    {
        List<object?> values = [root];
        for (var i = 0; i < Math.Min(values.Count, maxValues); i++)
        {
            if (values[i] is not { } value)
                continue;
            var fields = FieldsByType.GetValue(value.GetType(), GetFields);
            if (value is Array array)
                values.AddRange(MayHoldRange(array.GetType().GetElementType()) ? array.Cast<object?>().Take(maxElements) : []);
            else if (value is ILazyRange || (fields.Length > 0 && value.GetType().Assembly == typeof(CapturedRanges).Assembly))
                yield return value;
            else
                values.AddRange(fields.Select(member => member.GetValue(value)).OfType<object>());
        }

        if (values.Count > maxValues)
            yield return null;
    }

    private static FieldInfo[] GetFields(Type type) => [.. MemberStorage.GetMembers(type).OfType<FieldInfo>().Where(static member => MayHoldRange(member.FieldType))];

    private static bool MayHoldRange(Type? type) => type is { IsPrimitive: false, IsPointer: false, IsFunctionPointer: false } && Type.GetTypeCode(type) == TypeCode.Object;
}
