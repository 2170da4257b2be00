using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>What an operation does to a variable or a collection.</summary>
internal enum MutationKind
{
    /// <summary>The variable gets a value that does not depend on its earlier one.</summary>
    Assignment,

    /// <summary>The variable gets a value that depends on its earlier one.</summary>
    Accumulation,

    /// <summary>The collection becomes empty.</summary>
    Clearing,

    /// <summary>The collection gains an element each time.</summary>
    Appending,

    /// <summary>The collection gains an element, unless it already has that key.</summary>
    KeyedInsertion,

    /// <summary>The collection loses an element.</summary>
    Removal,
}

/// <summary>A change of the variable or collection <see cref="Target"/>.</summary>
internal sealed class Mutation(MutationKind kind, IOperation target)
{
    public MutationKind Kind => kind;

    public IOperation Target => target;

    /// <summary>Returns the change that an operation makes, or null if it makes none that the analyzer knows.</summary>
    public static Mutation? Of(IOperation operation) => operation switch
    {
        IIncrementOrDecrementOperation step => new(MutationKind.Accumulation, step.Target),
        ICompoundAssignmentOperation compound => new(MutationKind.Accumulation, compound.Target),
        ISimpleAssignmentOperation assignment => OfAssignment(assignment),
        { Parent: ITupleOperation tuple } when tuple.Parent is IDeconstructionAssignmentOperation parts && parts.Target == tuple => new(MutationKind.Assignment, operation),
        IInvocationOperation { TargetMethod: { Name: "Increment" or "Decrement" or "Add", ContainingType.Name: "Interlocked" }, Arguments.Length: > 0 } call =>
            new(MutationKind.Accumulation, call.Arguments[0].Value),
        IInvocationOperation call when call.GetReceiver() is { } receiver && GetKind(call.TargetMethod, receiver.Type) is { } change => new(change, receiver),
        _ => null,
    };

    private static Mutation OfAssignment(ISimpleAssignmentOperation assignment)
    {
        var assigned = assignment.Target;
        if (assigned is IPropertyReferenceOperation { Property.IsIndexer: true, Instance: { } map } && IsKeyed(map.Type))
            return new(MutationKind.KeyedInsertion, map);
        var accumulates = assignment.Value.Unwrap() is IBinaryOperation sum && (IsSame(sum.LeftOperand, assigned) || IsSame(sum.RightOperand, assigned));
        return new(accumulates ? MutationKind.Accumulation : MutationKind.Assignment, assigned);
    }

    private static bool IsSame(IOperation operand, IOperation assigned) => operand.Syntax.IsEquivalentTo(assigned.Syntax, topLevel: false);

    private static MutationKind? GetKind(IMethodSymbol method, ITypeSymbol? receiver) => method.Name switch
    {
        _ when !method.ContainingType.IsMutableCollection() && method.ContainingType.GetFullName() != "System.Text.StringBuilder" => null,
        "Clear" => MutationKind.Clearing,
        "Add" or "TryAdd" or "AddOrUpdate" or "UnionWith" when IsKeyed(receiver) => MutationKind.KeyedInsertion,
        "Add" or "AddRange" or "AddFirst" or "AddLast" or "Insert" or "Enqueue" or "Push" or "Append" or "AppendLine" or "AppendFormat" => MutationKind.Appending,
        "Remove" or "RemoveAt" or "RemoveAll" or "RemoveRange" or "RemoveWhere" or "TryRemove" or "Dequeue" or "TryDequeue" or "Pop" or "TryPop" => MutationKind.Removal,
        _ => null,
    };

    private static bool IsKeyed(ITypeSymbol? type) => type is not null && type.IsMutableCollection()
        && (type.Name is "IDictionary" or "ISet" || type.AllInterfaces.Any(static each => each.Name is "IDictionary" or "ISet"));
}
