using System.Reflection;
using System.Runtime.CompilerServices;

namespace Mosaik.Tests.Networking;

/// <summary>
/// Finds leaks by walking an object's fields. It does not depend on the garbage collector, and it reports the reference chain.
/// </summary>
internal static class Reachable
{
    /// <summary>Returns each object of a type that is reachable from the root, with the shortest chain of fields.</summary>
    /// <param name="root">The object to start from.</param>
    /// <param name="isBorder">Selects objects that are not traversed.</param>
    public static List<(T Found, string Chain)> From<T>(object root, Func<object, bool> isBorder)
    {
        List<(T, string)> found = [];
        HashSet<object> seen = new([root], ReferenceEqualityComparer.Instance);
        Queue<Step> steps = new([new Step(root, "root", null)]);
        while (steps.TryDequeue(out var step))
        {
            if (step.Value is T wanted)
                found.Add((wanted, step.Chain));
            foreach (var (name, value) in PartsOf(step.Value))
            {
                if (value is not (null or string or MemberInfo or Pointer) && !value.GetType().IsPrimitive && !isBorder(value) && seen.Add(value))
                    steps.Enqueue(new Step(value, name, step));
            }
        }

        return found;
    }

    private static IEnumerable<(string Name, object? Value)> PartsOf(object value)
    {
        if (value is Array array)
        {
            if (HasReferences(array.GetType().GetElementType()!))   // an array has an element type
            {
                foreach (var element in array)
                    yield return ("[]", element);
            }

            yield break;
        }

        for (var type = value.GetType(); type is not null; type = type.BaseType)
        {
            foreach (var field in type.GetFields(BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly))
            {
                if (HasReferences(field.FieldType))
                    yield return ($"{type.Name}.{field.Name}", field.GetValue(value));
            }
        }
    }

    private static bool HasReferences(Type type) => !type.IsPointer && !type.IsFunctionPointer && (!type.IsValueType
        || typeof(RuntimeHelpers).GetMethod(nameof(RuntimeHelpers.IsReferenceOrContainsReferences))?.MakeGenericMethod(type).Invoke(null, null) is true);

    private sealed record Step(object Value, string Name, Step? Before)
    {
        public string Chain => Before is null ? Name : $"{Before.Chain} > {Name}";
    }
}
