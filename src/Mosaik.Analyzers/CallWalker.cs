using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Visits the operations of some code in source order, and those of the helpers that it calls in the same compilation.</summary>
internal sealed class CallWalker
{
    private const int MaxDepth = 8;
    private const int MaxFunctions = 256;

    private readonly HashSet<ISymbol> _visited = new(SymbolEqualityComparer.Default);
    private readonly SourceIndex _source;
    private readonly Func<IOperation, Frame, bool> _visit;
    private readonly CancellationToken _cancellationToken;

    private CallWalker(SourceIndex source, Func<IOperation, Frame, bool> visit, CancellationToken cancellationToken) =>
        (_source, _visit, _cancellationToken) = (source, visit, cancellationToken);

    /// <summary>Calls <paramref name="visit"/> for each operation. If that returns true, the operation's operands and its callee are skipped.</summary>
    public static void Walk(Frame start, SourceIndex source, Func<IOperation, Frame, bool> visit, CancellationToken cancellationToken)
    {
        var walker = new CallWalker(source, visit, cancellationToken);
        walker._visited.Add(start.Function);
        walker.Walk(start);
    }

    /// <summary>Returns the first operation that matches, or null.</summary>
    public static IOperation? Find(Frame start, SourceIndex source, Func<IOperation, bool> matches, CancellationToken cancellationToken)
    {
        IOperation? found = null;
        Walk(start, source, (operation, _) => (found ??= matches(operation) ? operation : null) is not null, cancellationToken);
        return found;
    }

    private void Walk(Frame frame)
    {
        _cancellationToken.ThrowIfCancellationRequested();
        var pending = new Stack<IOperation>();
        pending.Push(frame.Body);
        while (pending.Count > 0)
        {
            var operation = pending.Pop();
            if (operation is ILocalFunctionOperation or INameOfOperation or IAttributeOperation || Effects.IsTelemetry(operation) || _visit(operation, frame))
                continue;
            Follow(operation, frame);
            foreach (var child in operation.ChildOperations.Reverse())
                pending.Push(child);
        }
    }

    private void Follow(IOperation operation, Frame frame)
    {
        if (frame.Depth == MaxDepth || operation.GetMember() is not { } member || !member.IsInSource())
            return;
        if (operation is IObjectCreationOperation creation)
            FollowInitializers(creation, member.ContainingType, frame);
        if (member is IPropertySymbol property)
            member = (operation.IsAssigned() ? property.SetMethod : property.GetMethod) ?? member;
        if (member is not IMethodSymbol method)
            return;
        foreach (var target in _source.GetTargets(method))
        {
            if (TryEnter(target) && _source.GetBody(target) is { } body)
                Walk(new Frame(target.OriginalDefinition, body, frame, operation));
        }
    }

    // An initial value matters only if neither the creating code nor a constructor replaces it.
    private void FollowInitializers(IObjectCreationOperation creation, INamedTypeSymbol? type, Frame frame)
    {
        for (; type is not null && type.IsInSource(); type = type.BaseType)
        {
            foreach (var member in type.GetMembers())
            {
                if (member is not (IFieldSymbol or IPropertySymbol) || member.IsStatic || _source.GetInitializer(member) is not { } value)
                    continue;
                var isReplaced = creation.Initializer?.Mentions(member) is true || IsUsedByConstructor(creation.Constructor, member, 0)
                    || (creation.GetReceivingLocal() is { } local && creation.FindReads(local).Exists(read => read.Parent is { } part && part.IsAssigned() && member.IsSameAs(part.GetMember())));
                if (!isReplaced && TryEnter(member))
                    Walk(new Frame(member, value, frame, creation));
            }
        }
    }

    private bool IsUsedByConstructor(IMethodSymbol? constructor, ISymbol member, int depth) => depth < MaxDepth && constructor is not null && _source.GetBody(constructor) is { } body
        && (body.Mentions(member) || body.Descendants().Any(each =>
            each is IInvocationOperation { TargetMethod: { MethodKind: MethodKind.Constructor } chained } && IsUsedByConstructor(chained, member, depth + 1)));

    private bool TryEnter(ISymbol function) => _visited.Count < MaxFunctions && _visited.Add(function.OriginalDefinition);
}
