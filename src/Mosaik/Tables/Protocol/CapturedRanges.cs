using System.Reflection;
using System.Runtime.CompilerServices;
using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Finds the ranges that a transaction's function has left in a captured variable, where the caller can read them after the commit. The search
/// is bounded. A range that it misses rejects reads of unvalidated rows, so a miss never causes a wrong result.
/// </summary>
internal static class CapturedRanges
{
    private const int MaxValues = 128, MaxElements = 16;

    private static readonly ConditionalWeakTable<Type, FieldInfo[]> FieldsByType = [];

    public static IEnumerable<RangeRead> Find(Delegate? function)
    {
        List<object?> values = [function?.Target];
        for (var i = 0; i < Math.Min(values.Count, MaxValues); i++)
        {
            var value = values[i];
            if (value is ILazyRange { Read: { } read })
                yield return read;
            else if (value is Array array && MayHoldRange(array.GetType().GetElementType()))
                values.AddRange(array.Cast<object?>().Take(MaxElements));
            else if (value is not null && value.GetType().Assembly != typeof(CapturedRanges).Assembly) // a row or a handle leads only into the node
                values.AddRange(FieldsByType.GetValue(value.GetType(), GetFields).Select(member => member.GetValue(value)).OfType<object>());
        }
    }

    private static FieldInfo[] GetFields(Type type) => [.. MemberStorage.GetMembers(type).OfType<FieldInfo>().Where(static member => MayHoldRange(member.FieldType))];

    private static bool MayHoldRange(Type? type) => type is { IsPrimitive: false, IsPointer: false, IsFunctionPointer: false } && Type.GetTypeCode(type) == TypeCode.Object;
}
