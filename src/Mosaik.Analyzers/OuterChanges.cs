using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Tracks what one function changes outside itself. A change is harmless if the function has reset that variable before.</summary>
internal sealed class OuterChanges
{
    private readonly HashSet<ISymbol> _reset = new(SymbolEqualityComparer.Default);

    /// <summary>Returns the outer variable that a mutation changes, or null if the variable is local or has been reset.</summary>
    public ISymbol? Record(Mutation mutation, Frame frame)
    {
        var isAssigned = mutation.Kind is MutationKind.Assignment or MutationKind.Accumulation;
        var copy = isAssigned && mutation.Target is IParameterReferenceOperation { Parameter.RefKind: RefKind.None } parameter ? parameter.Parameter : null;
        if ((copy is not null && frame.FindDeclaring(copy) is not null) || frame.FindOuterVariable(mutation.Target) is not { } outer || _reset.Contains(outer))
            return null;
        for (var part = mutation.Target; part is not null; part = part.GetReceiver())
        {
            if (part.GetVariable() is { } variable && _reset.Contains(variable))
                return null;
        }
        if (mutation.Kind is MutationKind.Assignment or MutationKind.Clearing)
            Reset(mutation, outer);
        return outer;
    }

    /// <summary>Counts the target of a mutation as reset.</summary>
    public void Reset(Mutation mutation, ISymbol outer) => _reset.Add(mutation.Target.GetMember() ?? outer);
}
