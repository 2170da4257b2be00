using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Follows the value of a write back to a read of the same row that nothing protects: the rule MOSAIK013.</summary>
internal sealed class LostUpdateCheck(OperationAnalysisContext context, SourceIndex source)
{
    private const int MaxSources = 256, MaxCallerDepth = 3;

    private readonly HashSet<IOperation> _sources = []; // the expressions through which the written value has passed

    public static void Run(OperationAnalysisContext context, SourceIndex source)
    {
        var write = (IInvocationOperation)context.Operation;
        var isInTransaction = MosaikApi.IsTransactionCall(write, "Set");
        if (!isInTransaction && !(write.TargetMethod is { Name: "SetAsync", ContainingType.Name: "Table" or "Map" } && MosaikApi.Contains(write.TargetMethod)))
            return;

        // A transaction that reads the table itself may compare the versions. MOSAIK005 covers the direct reads inside its function.
        var function = isInTransaction ? write.GetAncestors().FirstOrDefault(each => each is IAnonymousFunctionOperation { Symbol: var lambda }
            && lambda.IsSameAs(write.Instance.GetVariable()?.ContainingSymbol)) : null;
        var table = !isInTransaction ? write.Instance : write.GetArgument("table") ?? function?.Parent?.Parent?.Parent.GetReceiver();
        if (table is null || write.GetArgument("key") is not { } key || (isInTransaction && (function is null || MayRead(function, write))))
            return;
        var check = new LostUpdateCheck(context, source);
        check.Trace(write.GetArgument("value"));
        var sources = check._sources.Where(each => function?.Syntax.Contains(each.Syntax) is not true).ToList();
        if (sources.Exists(each => IsTable(each, table)) && sources.Exists(each => HasKey(each, key, check._sources)) && !check.HasOneWriter(context.ContainingSymbol, write, 0))
        {
            context.Report(Rules.LostUpdate, write, write.TargetMethod.Quote(), write.TargetMethod.ContainingType.Name is "Map"
                ? "Use UpdateAsync or TryCompareExchangeAsync"
                : "Read the row through the argument of TransactAsync, as in t.Update, or use CompareAndSetAsync");
        }
    }

    private static bool MayRead(IOperation function, IInvocationOperation write) => function.Descendants().Any(each =>
        each is IParameterReferenceOperation { Parameter: var parameter } && parameter.IsSameAs(write.Instance.GetVariable())
        && (each.Parent is not IInvocationOperation use || (use.TargetMethod.Name is not ("Set" or "Add" or "Remove" or "Next" or "Enqueue")
            && (use.GetArgument("table") is not { } table || IsSame(table, write.GetArgument("table"))))));

    private static bool IsSame(IOperation? left, IOperation? right) =>
        left.Unwrap() is { } first && right.Unwrap() is { } second && first.Syntax.IsEquivalentTo(second.Syntax, topLevel: false);

    // The types of an index identify its table, unless the database has two tables with those types.
    private static bool IsTable(IOperation value, IOperation table) => IsSame(value, table)
        || (value is { Type: INamedTypeSymbol { Name: "TableIndex" or "UniqueIndex", Arity: 3 } index } && table.Type is INamedTypeSymbol { Arity: 2 } type
            && index.TypeArguments[2].IsSameAs(type.TypeArguments[1]) && IsSame(value.GetReceiver(), table.GetReceiver())
            && table.GetMember()?.ContainingType.GetMembers().Count(member => member is IPropertySymbol property && property.Type.IsSameAs(type)) == 1);

    private static bool HasKey(IOperation value, IOperation key, HashSet<IOperation> sources) => value switch
    {
        IInvocationOperation read => IsSame(read.GetArgument("key"), key),
        IPropertyReferenceOperation { Property.IsIndexer: true } read => IsSame(read.Arguments[0].Value, key),
        _ => false,
    } || (key.Unwrap() is IPropertyReferenceOperation { Property.Name: "Key", Instance: var row } && sources.Any(each => IsSame(each, row)));

    // A value that only copies some members of the old one, such as its creation time, is meant to replace the row.
    private void Trace(IOperation? value)
    {
        if (value.Unwrap() is not { } operation || _sources.Count == MaxSources || !_sources.Add(operation))
            return;
        var parts = operation switch
        {
            ILocalReferenceOperation local => FindDefinitions(local),
            IPropertyReferenceOperation { Property: { ContainingType.Name: "TableRow", Name: not "Value" } } => [],
            IMemberReferenceOperation or IArrayElementReferenceOperation => [operation.GetReceiver()],
            IInvocationOperation call when MosaikApi.Contains(call.TargetMethod) => [call.GetArgument("table") ?? call.GetArgument("index") ?? call.GetReceiver()],
            IInvocationOperation call => call.Arguments.Select(static argument => argument.Value.Unwrap())
                .Where(argument => call.Type.IsSameAs(argument?.Type)).Append(call.GetReceiver()),
            IObjectCreationOperation => operation.Descendants().Where(static each => each is IBinaryOperation or ISpreadOperation),
            IWithOperation copy => [copy.Operand],
            IConditionalOperation choice => [choice.WhenTrue, choice.WhenFalse],
            IConditionalAccessOperation access => [access.WhenNotNull],
            IBinaryOperation { Type.SpecialType: not SpecialType.System_Boolean } or IUnaryOperation or IIncrementOrDecrementOperation or ICoalesceOperation or IAwaitOperation
                or ICollectionExpressionOperation or ISpreadOperation => operation.ChildOperations,
            _ => [],
        };
        foreach (var part in parts)
            Trace(part);
    }

    // Returns the values that the local may have, from the last assignment back to one that every path passes.
    private static IEnumerable<IOperation?> FindDefinitions(ILocalReferenceOperation use)
    {
        foreach (var each in use.GetRoot().Descendants().Reverse())
        {
            var value = each switch
            {
                IVariableDeclaratorOperation declarator when declarator.Symbol.IsSameAs(use.Local) => (declarator.Parent as IForEachLoopOperation)?.Collection ?? declarator.Initializer?.Value,
                ISimpleAssignmentOperation { Target: ILocalReferenceOperation target } assignment when target.Local.IsSameAs(use.Local) => assignment.Value,
                ILocalReferenceOperation { IsDeclaration: true, Parent.Parent: IArgumentOperation argument } result when result.Local.IsSameAs(use.Local) => argument.Parent,
                _ when each.GetDeclaredLocal().IsSameAs(use.Local) => each.GetAncestors().OfType<IIsPatternOperation>().FirstOrDefault()?.Value,
                _ => null,
            };
            if (value is null || value.Syntax.Span.End > use.Syntax.SpanStart)
                continue;
            yield return value;
            if (each.Parent is IExpressionStatementOperation { Parent: IBlockOperation block } && block.Syntax.Contains(use.Syntax))
                yield break;
        }
    }

    // A lock may be in a caller, or in a helper that takes the critical section as a lambda. A leader-only service has no rival either.
    private bool HasOneWriter(ISymbol member, IOperation operation, int depth) =>
        CallWalker.Find(new Frame(member, operation.GetRoot()), source, static each => each is IInvocationOperation call && MosaikApi.AcquiresLock(call.TargetMethod), context.CancellationToken) is not null
        || source.FindNames("AddLeaderOnly").Any(name => name.DescendantTokens().Any(token => token.ValueText == member.ContainingType.Name))
        || (depth < MaxCallerDepth && member is IMethodSymbol method && source.FindCalls(method.OriginalDefinition).Any(call =>
            HasOneWriter(call.SemanticModel?.GetEnclosingSymbol(call.Syntax.SpanStart, context.CancellationToken) ?? member, call, depth + 1)));
}
