using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Checks what happens to the task of a write, the result of a comparison and the handle of a lock: the rules MOSAIK007 to MOSAIK009.</summary>
internal static class ResultCheck
{
    public static void Run(OperationAnalysisContext context)
    {
        var call = (IInvocationOperation)context.Operation;
        var method = call.TargetMethod;
        if (MosaikApi.AcquiresLock(method))
        {
            CheckLock(context, call);
        }
        else if (method.ReturnType.IsTask() && MosaikApi.IsWrite(method))
        {
            var task = SkipAdapters(call);
            if (IsAbandoned(task, method))
                context.Report(Rules.UnawaitedWrite, task, method.Quote());
            else if (task.Parent is IAwaitOperation result)
                CheckComparison(context, call, result);
        }
    }

    private static IOperation SkipAdapters(IOperation task) =>
        task.Parent is IInvocationOperation { TargetMethod.Name: "ConfigureAwait" or "AsTask" } adapter ? SkipAdapters(adapter) : task;

    private static bool IsAbandoned(IOperation task, IMethodSymbol method) => task.GetConsumer() switch
    {
        IExpressionStatementOperation => true,
        // List.ForEach cannot await its asynchronous lambda.
        IAwaitOperation => task.GetEnclosingFunction() is IAnonymousFunctionOperation { Symbol.ReturnsVoid: true, Parent.Parent.Parent: IInvocationOperation { TargetMethod.Name: "ForEach" } loop }
            && loop.TargetMethod.IsUnder("System"),
        // A discard is deliberate. It is still reported for tables, databases and work queues, which hold data that must not be lost or reordered.
        ISimpleAssignmentOperation { Target: IDiscardOperation } => method.ContainingType.Name is "Table" or "Database" or "WorkQueue",
        _ => IsNeverRead(task),
    };

    private static bool IsNeverRead(IOperation value) => value.GetReceivingLocal() is { } local && value.FindReads(local).Count == 0;

    private static void CheckComparison(OperationAnalysisContext context, IInvocationOperation call, IAwaitOperation result)
    {
        var name = call.TargetMethod.Name;
        var returnsOnlyRevision = name is "CompareExchangeAsync" or "CompareExchangeValueAsync";
        if (!returnsOnlyRevision && name is not ("CompareAndSetAsync" or "TryCompareExchangeAsync" or "TryCompareExchangeValueAsync"))
            return;
        // A conditional removal has reached its goal either way: the expected value is gone.
        var removes = name != "CompareAndSetAsync" && call.GetArgument("replacement") is null;
        var isIgnored = !removes && (result.Parent is IExpressionStatementOperation statement ? !IsReadBack(call, statement) : IsNeverRead(result));
        if (isIgnored || (returnsOnlyRevision && IsCompared(result)))
        {
            context.Report(Rules.IgnoredComparison, call, call.TargetMethod.Quote(),
                returnsOnlyRevision ? $"It returns a new revision in both cases, so call Try{name} and check its result" : "Check its result, or discard it with '_ ='");
        }
    }

    private static bool IsReadBack(IInvocationOperation call, IOperation statement) =>
        statement.Parent?.ChildOperations.SkipWhile(each => each != statement).ElementAtOrDefault(1) is { } next
        && (next is IConditionalOperation test ? test.Condition : next) is var check and not IExpressionStatementOperation
        && check.Mentions(call.Instance.GetVariable());

    private static bool IsCompared(IOperation revision) => revision.GetReceivingLocal() is { } local
        ? revision.FindReads(local).Exists(static read => read.GetConsumer() is IBinaryOperation)
        : revision.GetConsumer() is IBinaryOperation;

    private static void CheckLock(OperationAnalysisContext context, IInvocationOperation call)
    {
        var handle = SkipAdapters(call);
        if (handle.Parent is IAwaitOperation awaited)
            handle = awaited;
        // A lambda that only acquires, such as one that a test expects to throw, has no critical section.
        if (handle.Parent is IExpressionStatementOperation { IsImplicit: true, Parent.Parent: IAnonymousFunctionOperation })
            return;
        var local = handle.GetReceivingLocal();
        var reads = local is null ? [] : handle.FindReads(local);
        var isUsing = local is { IsUsing: true } || handle.GetConsumer() is IUsingOperation;
        if (!isUsing && (local is null ? !CanDispose(handle) : !reads.Exists(CanDispose)))
        {
            context.Report(Rules.DroppedLock, call, $"The handle from {call.TargetMethod.Quote()}",
                "is never disposed, so the garbage collector releases the lock at an unpredictable time. Keep the handle with 'await using'.");
        }
        else if (isUsing && reads.Count == 0 && call.TargetMethod.Name.StartsWith("Try", StringComparison.Ordinal))
        {
            context.Report(Rules.DroppedLock, call, call.TargetMethod.Quote(),
                "returns null if another process holds the lock, and this code then continues without the lock. Check the handle for null.");
        }
    }

    // Any use that passes the handle to other code may dispose it.
    private static bool CanDispose(IOperation handle) => handle.GetConsumer() switch
    {
        IExpressionStatementOperation or IBinaryOperation or IPropertyReferenceOperation or ISimpleAssignmentOperation { Target: IDiscardOperation } => false,
        IIsPatternOperation test => test.Pattern.DescendantsAndSelf().Any(each => each.GetDeclaredLocal() is { } alias && handle.FindReads(alias).Exists(CanDispose)),
        _ => true,
    };
}
