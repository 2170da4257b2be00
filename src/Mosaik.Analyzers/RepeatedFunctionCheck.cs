using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp.Syntax;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Checks the functions of transactions, updates and migrations: the rules MOSAIK004 to MOSAIK006.</summary>
internal sealed class RepeatedFunctionCheck(OperationAnalysisContext context, SourceIndex source, RepeatedFunctionCheck.Purpose purpose, IMethodSymbol function, Frame start)
{
    private readonly OuterChanges _changes = new();

    internal enum Purpose
    {
        Transaction,
        SqlTransaction,
        Conversion,
    }

    public static void Run(OperationAnalysisContext context, SourceIndex source)
    {
        var creation = (IDelegateCreationOperation)context.Operation;
        var function = (creation.Target as IAnonymousFunctionOperation)?.Symbol ?? (creation.Target as IMethodReferenceOperation)?.Method;
        if (function is not { Parameters.Length: > 0 } || Classify(creation, function, context.ContainingSymbol) is not { } purpose)
            return;
        if (purpose == Purpose.Transaction && (function.IsAsync || function.ReturnType.IsTask()))
        {
            context.Report(Rules.DeferredWork, creation, "The function is asynchronous,",
                "but a transaction ends when its function returns. Await other work before or after TransactAsync.");
            return;
        }
        var start = creation.Target is IAnonymousFunctionOperation lambda ? new Frame(function, lambda.Body)
            : source.GetBody(function) is { } body ? new Frame(function.OriginalDefinition, body, new Frame(function, creation), creation.Target)
            : null;
        if (start is not null)
            CallWalker.Walk(start, source, new RepeatedFunctionCheck(context, source, purpose, function.OriginalDefinition, start).Visit, context.CancellationToken);
    }

    // The parameter identifies a transaction's function, even if the application passes it through a wrapper.
    private static Purpose? Classify(IDelegateCreationOperation creation, IMethodSymbol function, ISymbol member)
    {
        if (MosaikApi.IsTransaction(function.Parameters[0].Type))
            return IsNested(creation, member) ? null : Purpose.Transaction;
        if (creation.Parent is not IArgumentOperation { Parameter.Name: var parameter, Parent: IInvocationOperation { TargetMethod: var method } })
            return null;
        if (MosaikApi.IsSqlTransaction(method))
            return Purpose.SqlTransaction;
        return (method.Name, parameter) is ("UpdateAsync", "update") or (_, "convert") && MosaikApi.Contains(method) ? Purpose.Conversion : null;
    }

    // The check of the enclosing transaction covers such a function, and knows which variables belong to one attempt.
    private static bool IsNested(IOperation operation, ISymbol member) => operation.GetEnclosingFunction() is { } enclosing
        ? HasTransaction((enclosing as IAnonymousFunctionOperation)?.Symbol ?? (enclosing as ILocalFunctionOperation)?.Symbol) || IsNested(enclosing, member)
        : HasTransaction(member as IMethodSymbol);

    private static bool HasTransaction(IMethodSymbol? method) => method is not null && method.Parameters.Any(static each => MosaikApi.IsTransaction(each.Type));

    private bool Visit(IOperation operation, Frame frame)
    {
        if (purpose == Purpose.Transaction && frame == start)
            CheckEscape(operation);
        if (Mutation.Of(operation) is { } mutation && _changes.Record(mutation, frame) is { } outer && OutlivesAttempt(operation, mutation, frame))
        {
            context.Report(Rules.RepeatedEffect, frame.Locate(operation), frame.Qualify("This code"), $"changes {outer.Quote()}",
                "Return the result from the function, or reset the variable at its start");
            return true;
        }
        if (HasEffect(operation))
        {
            context.Report(Rules.RepeatedEffect, frame.Locate(operation), Describe(operation, frame), "acts outside the function",
                purpose == Purpose.Conversion ? "Move the call out of the function" : "Write or enqueue a job through the function's argument, or move the call out of the function");
            return true;
        }
        if (FindBypass(operation, frame) is not { } bypass)
            return false;
        context.Report(Rules.BypassedTransaction, frame.Locate(operation), frame.Qualify(bypass), function.Parameters[0].Name);
        return true;
    }

    private static string Describe(IOperation operation, Frame frame) => frame.Qualify(operation.GetMember()?.Quote() ?? "This code");

    private bool HasEffect(IOperation operation) =>
        Effects.IsOutput(operation) || (purpose != Purpose.SqlTransaction && (Effects.IsSqlWrite(operation) || Effects.StartsAsynchronousWork(operation)));

    private string? FindBypass(IOperation operation, Frame frame) => purpose switch
    {
        Purpose.Transaction when MosaikApi.GetLocallyRead(operation) is { } collection && NeedsValidation(collection, frame) => $"A direct read of '{collection.Syntax}'",
        Purpose.SqlTransaction when operation is IInvocationOperation or IPropertyReferenceOperation && operation.GetReceiver() is { } other
            && other.Type.IsSameAs(function.Parameters[0].Type) && frame.FindOuterVariable(other) is { } outer => $"The context {outer.Quote()}",
        _ => null,
    };

    // A transaction may read unrelated data, such as settings. Data is related if the transaction could read it, or if the caller then changes it.
    private bool NeedsValidation(IOperation collection, Frame frame)
    {
        const string database = "Mosaik.Collections.Database";
        if (collection.Type.IsOrInherits(database) || collection.Type.IsOrInherits("Mosaik.Collections.TableIndex") || collection.GetReceiver()?.Type.IsOrInherits(database) is true)
            return true;
        var variable = collection.GetMember() ?? frame.FindOuterVariable(collection);
        var transaction = context.Operation.Parent?.Parent;
        return variable.IsSameAs(transaction.GetReceiver().GetVariable()) || context.Operation.GetRoot().Descendants().Any(each =>
            each is IInvocationOperation later && later.Syntax.SpanStart > context.Operation.Syntax.Span.End
            && MosaikApi.IsWrite(later.TargetMethod) && variable.IsSameAs(later.GetReceiver().GetVariable()) && IsInSameFunction(later));
    }

    private bool IsInSameFunction(IOperation operation) => operation.GetEnclosingFunction() == context.Operation.GetEnclosingFunction();

    private bool OutlivesAttempt(IOperation operation, Mutation mutation, Frame frame) => mutation.Kind switch
    {
        MutationKind.Appending => true,
        // A helper may be a generator of ids or a cache, for which a repetition is harmless.
        MutationKind.Accumulation => frame == start || operation.Parent is IExpressionStatementOperation && frame.Function is IMethodSymbol { ReturnsVoid: true },
        MutationKind.KeyedInsertion or MutationKind.Removal => frame == start || frame.Function is IMethodSymbol { ReturnsVoid: true },
        MutationKind.Assignment => frame == start && mutation.Target is ILocalReferenceOperation { Local: var local } && CanKeepValue(local, operation),
        _ => false,
    };

    // If some path leaves a captured local unassigned, the caller can see the value of an attempt that was not committed.
    private bool CanKeepValue(ILocalSymbol local, IOperation assignment) =>
        AnalyzeFlow(start.Body) is { } flow && !flow.AlwaysAssigned.Any(local.IsSameAs) && flow.ReadOutside.Any(local.IsSameAs) && !IsAssignedByUpdate(local, assignment);

    // A transaction's Update calls its function or throws, which the compiler's flow analysis does not know.
    private bool IsAssignedByUpdate(ILocalSymbol local, IOperation assignment) =>
        assignment.GetEnclosingFunction() is IAnonymousFunctionOperation { Parent.Parent.Parent: { } call } update && MosaikApi.IsTransactionCall(call, "Update")
        && call.Syntax.FirstAncestorOrSelf<StatementSyntax>()?.Parent == start.Body.Syntax && AnalyzeFlow(update.Body)?.AlwaysAssigned.Any(local.IsSameAs) is not false;

    private static DataFlowAnalysis? AnalyzeFlow(IOperation body) =>
        body.Syntax is BlockSyntax block && body.SemanticModel?.AnalyzeDataFlow(block) is { Succeeded: true } flow ? flow : null;

    private void CheckEscape(IOperation operation)
    {
        var value = operation switch
        {
            IReturnOperation { ReturnedValue: var result } when operation.GetEnclosingFunction() == start.Body.GetEnclosingFunction() => result,
            ISimpleAssignmentOperation assignment when start.FindOuterVariable(assignment.Target) is not null => assignment.Value,
            _ => null,
        };
        if (FindDeferred(value, 0) is { } deferred)
        {
            context.Report(Rules.DeferredWork, start.Locate(deferred), $"'{deferred.Syntax}'",
                "is read after the transaction has ended, when the commit can no longer validate its rows. Copy the rows with ToList() inside the function.");
        }
    }

    private IOperation? FindDeferred(IOperation? value, int depth) => value.Unwrap() switch
    {
        _ when depth > 8 => null,
        IConditionalOperation choice => FindDeferred(choice.WhenTrue, depth + 1) ?? FindDeferred(choice.WhenFalse, depth + 1),
        (ITupleOperation or IAnonymousObjectCreationOperation) and var parts => parts.ChildOperations
            .Select(part => FindDeferred(part is ISimpleAssignmentOperation member ? member.Value : part, depth + 1)).FirstOrDefault(static part => part is not null),
        { } single when MosaikApi.IsTransaction(single.Type) || ReadsLater(single, depth) => single,
        _ => null,
    };

    // The commit validates a plain range completely, but only the enumerated rows of a whole table or of a range with a limit.
    private bool ReadsLater(IOperation? sequence, int depth)
    {
        if (depth > 8 || sequence?.Type?.Name is not ("TableSnapshot" or "IndexSnapshot" or "IEnumerable" or "IOrderedEnumerable"))
            return false;
        if (sequence is ITranslatedQueryOperation query)
            return ReadsLater(query.Operation, depth);
        if (sequence is ILocalReferenceOperation { Local: var local })
            return !start.Body.Descendants().Any(each => each.IsAssigned() && each.GetVariable().IsSameAs(local)) && ReadsLater(source.GetInitializer(local).Unwrap(), depth + 1);
        if (sequence is not IInvocationOperation call || call.TargetMethod.IsInSource())
            return false;
        if (MosaikApi.IsTransaction(call.Instance?.Type))
            return call.TargetMethod.Name == "Of" || call.GetArgument("limit") is not null;
        return call.Arguments.Any(argument => argument.Value is IDelegateCreationOperation && argument.Mentions(function.Parameters[0]))
            || ReadsLater(call.GetReceiver(), depth + 1);
    }
}
