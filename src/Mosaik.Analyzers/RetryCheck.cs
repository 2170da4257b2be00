using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Finds retries of a write that may already have taken effect: the rules MOSAIK010 and MOSAIK015.</summary>
internal sealed class RetryCheck(OperationAnalysisContext context, SourceIndex source, DiagnosticDescriptor rule)
{
    private static readonly DiagnosticDescriptor[] RulesByPrecedence = [Rules.UnsafeRetry, Rules.RetriedInsert];

    public static void Run(OperationAnalysisContext context, SourceIndex source)
    {
        var handler = (ICatchClauseOperation)context.Operation;
        if (handler.Parent is not ITryOperation attempt || !CatchesUnknownOutcome(handler))
            return;
        foreach (var rule in RulesByPrecedence)
        {
            var check = new RetryCheck(context, source, rule);
            var repeated = IsRetryLoop(attempt, handler) ? attempt.Body : check.FindRepetition(attempt, handler);
            if (repeated is null || check.FindCumulativeWrite(repeated) is not { } write
                || attempt.Catches.Any(each => check.Find(each, ReadsOutcome) is not null) || check.ReadsBeforeRetry(attempt, write))
                continue;
            var test = handler.Filter?.DescendantsAndSelf().FirstOrDefault(IsTransientTest) ?? handler.Handler.Descendants().FirstOrDefault(IsTransientTest);
            var location = test?.Syntax.GetLocation() ?? handler.Syntax.GetFirstToken().GetLocation();
            context.ReportDiagnostic(Diagnostic.Create(rule, location, write.GetMember()?.Quote()));
            return;
        }
    }

    /// <summary>Checks a call that runs a function under a policy or a pipeline of Polly.</summary>
    public static void RunOnPolicy(OperationAnalysisContext context, SourceIndex source)
    {
        var call = (IInvocationOperation)context.Operation;
        if (call.TargetMethod.Name is not ("ExecuteAsync" or "ExecuteAndCaptureAsync") || !call.TargetMethod.IsUnder("Polly") || call.GetReceiver() is not { } receiver)
            return;
        var policy = (receiver.GetVariable() is { } variable ? source.GetInitializer(variable) : null) ?? receiver;
        foreach (var rule in RulesByPrecedence)
        {
            var check = new RetryCheck(context, source, rule);
            if (check.Find(policy, check.RetriesIfTransient) is null || check.Find(policy, ReadsOutcome) is not null
                || check.FindCumulativeWrite(call) is not { } write || check.ReadsFirst(call, write))
                continue;
            context.Report(rule, call, write.GetMember()?.Quote() ?? "a write");
            return;
        }
    }

    // Polly 8 takes the condition in the argument of AddRetry, and Polly 7 before a method such as WaitAndRetryAsync.
    private bool RetriesIfTransient(IOperation operation) => operation is IInvocationOperation { TargetMethod: var method } call && method.IsUnder("Polly")
        && method.Name is "AddRetry" or "RetryAsync" or "RetryForeverAsync" or "WaitAndRetryAsync" or "WaitAndRetryForeverAsync"
        && (method.Name is "AddRetry" ? call.Arguments.LastOrDefault() : call.GetReceiver()) is { } condition && Find(condition, IsTransientTest) is not null;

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
        var loop = GetLoop(attempt);
        return ReadsFirst(attempt.Body, write) || attempt.Catches.Any(Reads)
            || (loop is not null && loop.ChildOperations.Concat(attempt.Parent?.ChildOperations.AsEnumerable() ?? []).Any(part => !part.Syntax.Contains(attempt.Syntax) && Reads(part)));

        bool Reads(IOperation code) => Find(code, each => ReadsCollectionOf(write, each)) is not null;
    }

    private bool ReadsFirst(IOperation code, IOperation write) =>
        Find(code, each => each.Syntax == write.Syntax || ReadsCollectionOf(write, each)) is { } first && ReadsCollectionOf(write, first);

    private static bool ReadsCollectionOf(IOperation write, IOperation operation) => write.GetReceiver().GetVariable().IsSameAs(
        (operation is IInvocationOperation { TargetMethod.Name: "GetAsync" or "GetSnapshotAsync" or "QueryAsync" } ? operation.GetReceiver() : MosaikApi.GetLocallyRead(operation)).GetVariable());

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
        _ when rule.Equals(Rules.RetriedInsert) => method.Name is "TransactAsync" && call.GetArgument("transaction") is { } function && InsertsWithNewId(call, function),
        "MapExtensions" => method.Name is "AddAsync",
        "Map" => call.GetArgument("update") is { } update && Find(update, IsArithmetic) is not null,
        "Table" or "Database" => method.Name is "TransactAsync" && call.GetArgument("transaction") is { } transaction
            && Find(transaction, each => AccumulatesInRow(each, transaction)) is not null && Find(transaction, CanSkipWrites) is null,
        "Vec" => method.Name is not ("ClearAsync" or "TruncateAsync"),
        "Group" => call.GetArgument("id") is null && (call.GetArgument("options") is null || !MayBeIdempotent()),
        "WorkQueue" => method.Name is "EnqueueAsync" && call.GetArgument("options") is null,
        "Caller" => !MayBeIdempotent(),
        _ => false,
    };

    // A unique index of the table may refuse the second row, and so may an Add of a key that the caller has chosen.
    private bool InsertsWithNewId(IInvocationOperation call, IOperation transaction) =>
        Find(transaction, each => (MosaikApi.IsTransactionCall(each, "Add") || MosaikApi.IsTransactionCall(each, "Set")) && HasNewId(each)) is IInvocationOperation insert
        && Find(transaction, each => CanSkipWrites(each) && !HasNewId(each)) is null
        && call.GetReceiver()?.Type?.GetMembers().OfType<IPropertySymbol>().Any(each =>
            each.Type is INamedTypeSymbol { Name: "UniqueIndex", Arity: 3 } index && index.TypeArguments[2].IsSameAs(insert.TargetMethod.TypeArguments.LastOrDefault())) is not true;

    private static bool HasNewId(IOperation write) => write is IInvocationOperation call && call.GetArgument("key") is { } key && call.GetRoot().Descendants().Any(next =>
        MosaikApi.IsTransactionCall(next, "Next") && next.GetConsumer() is not (ICoalesceOperation or IConditionalOperation or ISwitchExpressionArmOperation)
        && (key.Syntax.Contains(next.Syntax) || key.Mentions(next.GetReceivingLocal() ?? (next.GetConsumer() as ISimpleAssignmentOperation)?.Target.GetVariable())));

    // Options and function definitions are usually declared elsewhere, so any use of RetryPolicy.Idempotent or FunctionDefinition.Idempotent counts.
    private bool MayBeIdempotent() => source.FindNames("Idempotent").Any();

    // Arithmetic on captured values alone has the same result in each attempt.
    private static bool IsArithmetic(IOperation operation) =>
        operation is IBinaryOperation { OperatorKind: BinaryOperatorKind.Add or BinaryOperatorKind.Subtract or BinaryOperatorKind.Multiply, Type.IsValueType: true }
            or ICompoundAssignmentOperation or IIncrementOrDecrementOperation
        && (operation.GetEnclosingFunction() is not IAnonymousFunctionOperation { Symbol: var lambda }
            || operation.Descendants().Any(each => lambda.IsSameAs(each.GetVariable()?.ContainingSymbol)));

    // A row that is computed from other rows gets the same value again.
    private bool AccumulatesInRow(IOperation operation, IOperation transaction) => operation is IInvocationOperation write && (MosaikApi.IsTransactionCall(write, "Update")
        ? write.GetArgument("update") is { } update && Find(update, IsArithmetic) is not null
        : MosaikApi.IsTransactionCall(write, "Set") && Find(transaction, each => ReadsRowOf(write, each)) is not null && Find(transaction, IsArithmetic) is not null);

    private static bool ReadsRowOf(IInvocationOperation write, IOperation operation)
    {
        return operation is IInvocationOperation { TargetMethod.Name: "Find" or "TryGetValue" or "GetRequired" } read && MosaikApi.Contains(read.TargetMethod)
            && Matches("table") && Matches("key");

        bool Matches(string parameter) => read.GetArgument(parameter)?.Syntax.ToString() == write.GetArgument(parameter)?.Syntax.ToString();
    }

    // A transaction with a condition may recognize its own earlier commit, as does an insert of a key that the caller has chosen.
    private bool CanSkipWrites(IOperation operation) => operation switch
    {
        ISwitchOperation or IInvocationOperation { TargetMethod.Name: "ContainsKey" } => true,
        IInvocationOperation insert when MosaikApi.IsTransactionCall(insert, "Add") => !IsFromSequence(insert.GetArgument("key").Unwrap()),
        IConditionalOperation { Type: null } test =>
            (test.WhenTrue is IBlockOperation block ? block.Operations.LastOrDefault() : test.WhenTrue) is not IThrowOperation || !TestsForShortage(test.Condition),
        _ => false,
    };

    private bool IsFromSequence(IOperation? key) => MosaikApi.IsTransactionCall(key is ILocalReferenceOperation id ? source.GetInitializer(id.Local).Unwrap() : key, "Next");

    // A test for a missing row or a quantity can pass again after the commit, unlike a test of a status.
    private static bool TestsForShortage(IOperation condition) => condition switch
    {
        IBinaryOperation { OperatorKind: BinaryOperatorKind.ConditionalOr } either => TestsForShortage(either.LeftOperand) && TestsForShortage(either.RightOperand),
        IBinaryOperation { OperatorKind: BinaryOperatorKind.Equals } test =>
            test.RightOperand.Unwrap() is ILiteralOperation { ConstantValue.Value: null or 0 },
        IBinaryOperation test => test.OperatorKind
            is BinaryOperatorKind.LessThan or BinaryOperatorKind.LessThanOrEqual or BinaryOperatorKind.GreaterThan or BinaryOperatorKind.GreaterThanOrEqual,
        _ => condition is IUnaryOperation { Operand: IInvocationOperation { TargetMethod.Name: "TryGetValue" } }
            or IIsPatternOperation { Pattern: IConstantPatternOperation { Value.ConstantValue: { HasValue: true, Value: null } } },
    };

    private IOperation? Find(IOperation code, Func<IOperation, bool> matches) =>
        CallWalker.Find(new Frame(context.ContainingSymbol, code), source, matches, context.CancellationToken);
}
