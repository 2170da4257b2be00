using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>
/// Follows the rows of one read to a modification that nothing uses: the rule MOSAIK014. Code that returns, passes or reads the object afterwards
/// may have meant to change only its copy, and is not reported.
/// </summary>
internal sealed class UnsavedChangeCheck(SourceIndex source)
{
    private readonly List<IOperation> _changes = [];
    private readonly List<(IOperation Operation, ILocalSymbol? Local)> _uses = [];
    private readonly HashSet<ISymbol> _locals = new(SymbolEqualityComparer.Default);
    private bool _escapes;

    public static void Run(OperationAnalysisContext context, SourceIndex source)
    {
        var read = context.Operation;
        if (!ReadsRows(read))
            return;
        var check = new UnsavedChangeCheck(source);
        if (read is IInvocationOperation { TargetMethod.Name: "TryGetValue" } call)
            check.FollowLocal((call.Arguments[call.Arguments.Length - 1].Value as IDeclarationExpressionOperation)?.Expression.GetVariable() as ILocalSymbol, read);
        else
            check.Follow(read, local: null);
        if (!check._escapes && check._changes.Find(change => !check._uses.Exists(use => MayFollow(use.Operation, use.Local, change))) is { } unsaved)
            context.Report(Rules.UnsavedChange, unsaved);
    }

    private static bool ReadsRows(IOperation operation) => operation switch
    {
        IConversionOperation { Operand.Type: { Name: "Table" } table } => MosaikApi.Contains(table) && operation.Parent is IForEachLoopOperation or IArgumentOperation,
        IInvocationOperation { TargetMethod: var method } => MosaikApi.Contains(method) && (method.Name is "GetRequired" or "TryGetValue"
            ? method.ContainingType.Name is "Table" or "TableSnapshot" or "DatabaseSnapshot" or "IDatabaseReader" || MosaikApi.IsTransaction(method.ContainingType)
            : method.Name is not "TransactAsync" && method.ReturnType.GetAwaitedType().Name is "TableRow" or "TableSnapshot" or "IndexSnapshot"),
        _ => false,
    };

    private static bool MayFollow(IOperation use, ILocalSymbol? local, IOperation change) => use.Syntax.SpanStart >= change.Syntax.Span.End
        || change.GetAncestors().Any(each => each is ILoopOperation { Syntax: var loop } && loop.Contains(use.Syntax) && local is not null && !loop.Span.Contains(local.Locations[0].SourceSpan));

    private void Follow(IOperation value, ILocalSymbol? local)
    {
        var consumer = value.GetConsumer() is IArgumentOperation { Parameter.Ordinal: 0, Parent: IInvocationOperation { TargetMethod.IsExtensionMethod: true } extension }
            ? extension
            : value.GetConsumer();
        if (consumer?.GetConsumer() is IExpressionStatementOperation && IsChange(consumer, value))
            _changes.Add(consumer);
        else if (value.GetReceivingLocal() is { } receiver && MayBeShared(value.Type))
            FollowLocal(receiver, value);
        else if (consumer is IForEachLoopOperation { LoopControlVariable: IVariableDeclaratorOperation element } && MayBeShared(element.Symbol.Type))
            FollowLocal(element.Symbol, value);
        else if (consumer is IConditionalAccessOperation access && access.Operation == value)
            Follow(access.WhenNotNull.DescendantsAndSelf().First(static each => each is IConditionalAccessInstanceOperation), local);
        else if (consumer is not null && IsPartOrSelection(consumer, value))
            Follow(consumer, local);
        else if (value.GetMember() is not { ContainingType.Name: "TableRow", Name: not "Value" })
            RecordUse(value, consumer, local);
    }

    private void RecordUse(IOperation value, IOperation? consumer, ILocalSymbol? local)
    {
        _uses.Add((value, local));
        if (consumer is IIsPatternOperation test)
        {
            foreach (var alias in test.Pattern.DescendantsAndSelf().Select(static each => each.GetDeclaredLocal()))
                FollowLocal(alias, value);
        }
        else
        {
            _escapes |= MayBeShared(value.Type) && consumer is not (IBinaryOperation or IForEachLoopOperation)
                && !(consumer is IInvocationOperation query && query.TargetMethod.IsUnder("System") && !MayBeShared(query.Type) && query.GetReceiver() == value.Unwrap());
        }
    }

    private static bool MayBeShared(ITypeSymbol? type) => type is not ({ IsUnmanagedType: true } or { SpecialType: SpecialType.System_String });

    // Positions say nothing about the order of a lambda's statements, and a local with another value may refer to another object.
    private void FollowLocal(ILocalSymbol? local, IOperation definition)
    {
        if (local is null || !MayBeShared(local.Type) || !_locals.Add(local))
            return;
        foreach (var each in definition.GetRoot().Descendants())
        {
            if (each is not ILocalReferenceOperation { IsDeclaration: false } use || !use.Local.IsSameAs(local))
                continue;
            if (use.GetEnclosingFunction() != definition.GetEnclosingFunction())
                _escapes = true;
            else if (use.IsAssigned())
                _escapes |= use.Parent != definition.GetConsumer();
            else
                Follow(use, local);
        }
    }

    private static bool IsPartOrSelection(IOperation consumer, IOperation value) => consumer is IPropertyReferenceOperation or IFieldReferenceOperation or IAwaitOperation
        || (consumer is IArrayElementReferenceOperation element && element.ArrayReference == value)
        || (consumer is ICoalesceOperation fallback && fallback.WhenNull.Unwrap() is IThrowOperation or IObjectCreationOperation)
        || (consumer is IInvocationOperation { TargetMethod: var method } && method.IsUnder("System") && method.Name is "ConfigureAwait" or "Where" or "OrderBy" or "OrderByDescending"
            or "Take" or "Skip" or "ToList" or "ToArray" or "First" or "FirstOrDefault" or "Single" or "SingleOrDefault" or "Last" or "Find");

    private bool IsChange(IOperation statement, IOperation value)
    {
        // Neither the number in a local nor a list of rows is part of a row.
        if (Mutation.Of(statement) is { } mutation)
        {
            return statement is IInvocationOperation
                ? mutation.Target == value.Unwrap() && !(value.Type is INamedTypeSymbol { Arity: 1 } list && list.TypeArguments[0].Name is "TableRow")
                : value is not ILocalReferenceOperation && statement is IAssignmentOperation or IIncrementOrDecrementOperation && statement.ChildOperations.First() == value;
        }

        // A method that takes a transaction or returns a task may save its own object.
        return statement is IInvocationOperation { TargetMethod: var method } call && call.Instance == value && !method.ReturnType.IsTask()
            && call.Arguments.All(static argument => !MayBeShared(argument.Value.Type) || argument.Value.Type?.IsRecord is true) && source.GetBody(method) is { } body
            && body.Descendants().Any(static each => Mutation.Of(each)?.Target.GetReceiver() is IInstanceReferenceOperation)
            && !body.Descendants().Any(static each => each is IInstanceReferenceOperation && each.GetConsumer() is IArgumentOperation);
    }
}
