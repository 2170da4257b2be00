using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Finds a variable that a transaction's function captures, and that changes before the transaction is awaited: the rule MOSAIK016.</summary>
/// <remarks>
/// The check follows the statements that run after the call, including the next iteration of a loop. It stops at the first operation that may
/// wait for the transaction, even if that operation is conditional.
/// </remarks>
/// <param name="variable">The captured local or parameter.</param>
/// <param name="holder">The variable or collection that receives the transaction's task, or null if that is unknown.</param>
internal sealed class CapturedVariableCheck(ISymbol variable, ISymbol? holder)
{
    public static void Run(OperationAnalysisContext context, SourceIndex source)
    {
        var creation = (IDelegateCreationOperation)context.Operation;
        var function = (creation.Target as IAnonymousFunctionOperation)?.Symbol ?? (creation.Target as IMethodReferenceOperation)?.Method;
        if (function is not { Parameters.Length: > 0, MethodKind: MethodKind.AnonymousFunction or MethodKind.LocalFunction }
            || !MosaikApi.IsTransaction(function.Parameters[0].Type) || FindUnawaitedCall(creation) is not { } call)
            return;
        var body = (creation.Target as IAnonymousFunctionOperation)?.Body ?? source.GetBody(function);
        var holder = FindHolder(call);
        HashSet<ISymbol> seen = new(SymbolEqualityComparer.Default);
        foreach (var read in body?.Descendants() ?? [])
        {
            if (read is not (ILocalReferenceOperation or IParameterReferenceOperation) || read.IsAssigned() || read.GetAncestors().Any(static each => each is INameOfOperation)
                || read.GetVariable() is not { } captured || IsDeclaredIn(captured, body!.Syntax.Parent) || !seen.Add(captured)) // a body has this read
                continue;
            if (new CapturedVariableCheck(captured, holder).ChangesAfter(call))
                context.Report(Rules.ChangedCapture, read, captured.Name);
        }
    }

    // Returns the call that starts the transaction, unless its own expression waits for it. A lambda such as that of Task.Run passes its task on.
    private static IInvocationOperation? FindUnawaitedCall(IOperation function)
    {
        if (function.Parent is not IArgumentOperation { Parent: IInvocationOperation call } || !call.Type.IsTask())
            return null;
        var isAwaited = call.GetAncestors().TakeWhile(static each => each is not (IBlockOperation or IAnonymousFunctionOperation)).Any(IsWait);
        var outer = call.GetEnclosingFunction() is IAnonymousFunctionOperation { Parent: IDelegateCreationOperation lambda } ? FindUnawaitedCall(lambda) : null;
        return outer ?? (isAwaited ? null : call);
    }

    private static bool IsWait(IOperation operation) => operation is IAwaitOperation or IForEachLoopOperation { IsAsynchronous: true }
        || (operation.GetMember() is { Name: "Wait" or "WaitAll" or "WaitAny" or "Result" or "GetResult" } member && member.IsUnder("System"));

    private static ISymbol? FindHolder(IOperation task) => task.GetConsumer() switch
    {
        IVariableInitializerOperation => task.GetReceivingLocal(),
        ISimpleAssignmentOperation { Target: var target } when target is not IDiscardOperation => (target.GetReceiver() ?? target).GetVariable() as ILocalSymbol,
        IArgumentOperation { Parent: IInvocationOperation { TargetMethod.Name: "Add" or "Enqueue" or "Push", Instance: ILocalReferenceOperation list } } => list.Local,
        IInvocationOperation { TargetMethod.Name: "AsTask" or "ConfigureAwait" or "Preserve" } wrapper => FindHolder(wrapper),
        _ => null,
    };

    private static bool IsDeclaredIn(ISymbol symbol, SyntaxNode? syntax) =>
        symbol.Locations.Any(location => location.SourceTree == syntax?.SyntaxTree && syntax?.Span.Contains(location.SourceSpan) == true);

    private bool ChangesAfter(IOperation call)
    {
        var isLeavingLoop = false;
        for (var current = call; current.Parent is { } parent and not (IAnonymousFunctionOperation or ILocalFunctionOperation); current = parent)
        {
            if (parent is IBlockOperation or ISwitchCaseOperation && !isLeavingLoop)
            {
                foreach (var statement in parent.ChildOperations.SkipWhile(each => each != current).Skip(1))
                {
                    if (Scan(statement) is { } isChanged)
                        return isChanged;
                    if (statement is IReturnOperation { Kind: OperationKind.Return } or IThrowOperation)
                        return false;
                    isLeavingLoop = statement is IBranchOperation { BranchKind: BranchKind.Break };
                }
            }

            // Each iteration has its own copy of a variable that the loop's body declares.
            if (parent is ILoopOperation loop && current == loop.Body && !isLeavingLoop && !IsDeclaredIn(variable, loop.Body.Syntax))
            {
                IOperation?[] nextIteration = loop is IForLoopOperation counted
                    ? [.. counted.AtLoopBottom, counted.Condition, loop.Body]
                    : [(loop as IWhileLoopOperation)?.Condition, loop.Body];
                if (nextIteration.OfType<IOperation>().Select(Scan).FirstOrDefault(static result => result is not null) is { } isChanged)
                    return isChanged;
            }

            isLeavingLoop &= parent is not (ILoopOperation or ISwitchOperation);
            if (parent is ITryOperation { Finally: { } cleanup } && current != cleanup && Scan(cleanup) is { } isChangedByCleanup)
                return isChangedByCleanup;
            if (parent is IReturnOperation { Kind: OperationKind.Return })
                return false;
        }
        return false;
    }

    // Returns true if the operation changes the variable, false if it may wait for the transaction first, and otherwise null.
    private bool? Scan(IOperation operation)
    {
        if (operation is IAnonymousFunctionOperation or ILocalFunctionOperation)
            return null;
        if (operation is IForEachLoopOperation && holder is not null && operation.Mentions(holder) && operation.DescendantsAndSelf().Any(IsWait))
            return false;
        foreach (var child in operation.ChildOperations)
        {
            if (Scan(child) is { } result)
                return result;
        }
        if (IsWait(operation) && (holder is null || operation.Mentions(holder) || IsPassedOn(operation.GetRoot())))
            return false;
        return operation switch
        {
            IAssignmentOperation assignment when IsTarget(assignment.Target) => true,
            IIncrementOrDecrementOperation step when IsTarget(step.Target) => true,
            IArgumentOperation { Parameter.RefKind: RefKind.Ref or RefKind.Out } argument when IsTarget(argument.Value) => true,
            _ => null,
        };
    }

    private bool IsTarget(IOperation target) => target is ITupleOperation tuple
        ? tuple.Elements.Any(IsTarget)
        : target is ILocalReferenceOperation { IsDeclaration: false } or IParameterReferenceOperation && target.GetVariable().IsSameAs(variable);

    // If the task has another name, or a local function uses it, any wait may be a wait for the transaction.
    private bool IsPassedOn(IOperation root) => root.Descendants().Any(each => each switch
    {
        IVariableInitializerOperation { Value: var value } => value is not IAwaitOperation && value.Mentions(holder),
        ISimpleAssignmentOperation { Value: var value } => value is not IAwaitOperation && value.Mentions(holder),
        IArgumentOperation { Parent: IInvocationOperation { TargetMethod.Name: "Add" or "Enqueue" or "Push" } } argument => argument.Mentions(holder),
        ILocalFunctionOperation function => !IsDeclaredIn(holder!, function.Syntax) && function.Mentions(holder), // the caller has checked the holder
        _ => false,
    });
}
