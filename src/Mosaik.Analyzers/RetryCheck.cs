using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Finds retries of a write that may already have taken effect: the rule MOSAIK010.</summary>
internal sealed class RetryCheck(OperationAnalysisContext context, SourceIndex source)
{
    public static void Run(OperationAnalysisContext context, SourceIndex source)
    {
        var handler = (ICatchClauseOperation)context.Operation;
        if (handler.Parent is not ITryOperation attempt || !CatchesUnknownOutcome(handler))
            return;
        var check = new RetryCheck(context, source);
        var repeated = IsRetryLoop(attempt, handler) ? attempt.Body : check.FindRepetition(attempt, handler);
        if (repeated is not null && check.FindCumulativeWrite(repeated) is { } write
            && !attempt.Catches.Any(each => check.Find(each, ReadsOutcome) is not null) && !check.ReadsBeforeRetry(attempt, write))
        {
            var test = handler.Filter?.DescendantsAndSelf().FirstOrDefault(IsTransientTest) ?? handler.Handler.Descendants().FirstOrDefault(IsTransientTest);
            var location = test?.Syntax.GetLocation() ?? handler.Syntax.GetFirstToken().GetLocation();
            context.ReportDiagnostic(Diagnostic.Create(Rules.UnsafeRetry, location, write.GetMember()?.Quote()));
        }
    }

    private static bool CatchesUnknownOutcome(ICatchClauseOperation handler) => MosaikApi.Contains(handler.ExceptionType)
        ? handler.ExceptionType.Name is "MosaikException" or "CollectionOfflineException" or "GroupOfflineException" || (handler.ExceptionType is INamedTypeSymbol { Name: "FunctionException", Arity: 0 })
        : handler.ExceptionType.Name == "Exception" && handler.Descendants().Any(IsTransientTest);

    private static bool IsTransientTest(IOperation operation) => operation is IPropertyReferenceOperation { Property: { Name: "IsTransient" } property } && MosaikApi.Contains(property);

    private static bool ReadsOutcome(IOperation operation) =>
        operation is IPropertyReferenceOperation { Property: { Name: "IsSafeToRepeat" or "Outcome" or "Reason" } property } && MosaikApi.Contains(property);

    // A loop retries if success leaves it and the handler does not. A loop that continues after success processes other work instead.
    private static bool IsRetryLoop(ITryOperation attempt, ICatchClauseOperation handler)
    {
        if (GetLoop(attempt) is not { } loop || Leaves(handler.Handler.Operations.LastOrDefault()))
            return false;
        var last = attempt.Body.Operations.LastOrDefault();
        var condition = (loop as IWhileLoopOperation)?.Condition ?? (loop as IForLoopOperation)?.Condition;
        return Leaves(last)
            || (last is IExpressionStatementOperation { Operation: ISimpleAssignmentOperation flag } && condition?.Mentions(flag.Target.GetVariable()) is true)
            || (handler.Handler.Operations.LastOrDefault() is IBranchOperation { BranchKind: BranchKind.Continue } && Leaves(attempt.Parent?.ChildOperations.Last()));
    }

    private static ILoopOperation? GetLoop(IOperation statement) => statement.Parent is IBlockOperation block ? GetLoop(block) : statement.Parent as ILoopOperation;

    // Code that reads the collection between two attempts can find out whether the first one has taken effect.
    private bool ReadsBeforeRetry(ITryOperation attempt, IOperation write)
    {
        var collection = write.GetReceiver().GetVariable();
        var loop = GetLoop(attempt);
        var firstRead = Find(attempt.Body, each => each.Syntax == write.Syntax || Reads(each));
        return (firstRead is not null && Reads(firstRead)) || attempt.Catches.Any(handler => Find(handler, Reads) is not null)
            || (loop is not null && loop.ChildOperations.Concat(attempt.Parent?.ChildOperations.AsEnumerable() ?? [])
                .Any(part => !part.Syntax.Contains(attempt.Syntax) && Find(part, Reads) is not null));

        bool Reads(IOperation operation) => collection.IsSameAs(
            (operation is IInvocationOperation { TargetMethod.Name: "GetAsync" or "GetSnapshotAsync" or "QueryAsync" } ? operation.GetReceiver() : MosaikApi.GetLocallyRead(operation)).GetVariable());
    }

    private static bool Leaves(IOperation? statement) => statement is IReturnOperation { Kind: OperationKind.Return } or IThrowOperation or IBranchOperation { BranchKind: BranchKind.Break };

    // Without a loop, the handler retries by making the same call again, or by calling its own method.
    private IOperation? FindRepetition(ITryOperation attempt, ICatchClauseOperation handler)
    {
        foreach (var call in handler.Handler.Descendants().OfType<IInvocationOperation>())
        {
            if (call.TargetMethod.OriginalDefinition.IsSameAs(context.ContainingSymbol))
                return attempt.Body;
            if (attempt.Body.Descendants().Any(each => each is IInvocationOperation && each.Syntax.IsEquivalentTo(call.Syntax, topLevel: false)) && FindCumulativeWrite(call) is not null)
                return call;
        }
        return null;
    }

    private IOperation? FindCumulativeWrite(IOperation code) => Find(code, IsCumulativeWrite) ?? (
        from call in code.DescendantsAndSelf().OfType<IInvocationOperation>()
        where call.TargetMethod.MethodKind == MethodKind.DelegateInvoke
        from argument in FindArguments(call.Instance.GetVariable() as IParameterSymbol)
        select Find(argument, IsCumulativeWrite)).FirstOrDefault(static write => write is not null);

    // A general retry helper is wrong only if some caller passes it such a write.
    private IEnumerable<IOperation> FindArguments(IParameterSymbol? parameter) => parameter?.ContainingSymbol is IMethodSymbol helper
        ? source.FindCalls(helper).Select(call => call.GetArgument(parameter.Name)).OfType<IOperation>()
        : [];

    private bool IsCumulativeWrite(IOperation operation) => operation is IInvocationOperation { TargetMethod: var method } call && MosaikApi.IsWrite(method) && method.ContainingType.Name switch
    {
        "MapExtensions" => method.Name is "AddAsync",
        "Map" => call.GetArgument("update") is { } update && Find(update, IsArithmetic) is not null,
        "Table" or "Database" => method.Name is "TransactAsync" && call.GetArgument("transaction") is { } transaction
            && Find(transaction, IsArithmetic) is not null && Find(transaction, CanSkipWrites) is null,
        "Vec" => method.Name is not ("ClearAsync" or "TruncateAsync"),
        "Group" => call.GetArgument("id") is null && (call.GetArgument("options") is null || !MayBeIdempotent()),
        "WorkQueue" => method.Name is "EnqueueAsync" && call.GetArgument("options") is null,
        "Caller" => !MayBeIdempotent(),
        _ => false,
    };

    // Options and function definitions are usually declared elsewhere, so any use of RetryPolicy.Idempotent or FunctionDefinition.Idempotent counts.
    private bool MayBeIdempotent() => source.FindNames("Idempotent").Any();

    private static bool IsArithmetic(IOperation operation) =>
        operation is IBinaryOperation { OperatorKind: BinaryOperatorKind.Add or BinaryOperatorKind.Subtract or BinaryOperatorKind.Multiply, Type.IsValueType: true }
            or ICompoundAssignmentOperation or IIncrementOrDecrementOperation;

    // A transaction with a condition may recognize its own earlier commit. A condition that only throws rejects the request instead.
    private static bool CanSkipWrites(IOperation operation) => operation is ISwitchOperation or IInvocationOperation { TargetMethod.Name: "ContainsKey" or "Add" }
        || (operation is IConditionalOperation { Type: null } test && (test.WhenTrue is IBlockOperation block ? block.Operations.LastOrDefault() : test.WhenTrue) is not IThrowOperation);

    private IOperation? Find(IOperation code, Func<IOperation, bool> matches) =>
        CallWalker.Find(new Frame(context.ContainingSymbol, code), source, matches, context.CancellationToken);
}
