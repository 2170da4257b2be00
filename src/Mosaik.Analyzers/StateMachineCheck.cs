using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Checks <c>Apply</c>, <c>ApplyBatch</c> and <c>Load</c>: the rules MOSAIK001 to MOSAIK003.</summary>
internal static class StateMachineCheck
{
    public static void Run(OperationAnalysisContext context, SourceIndex source)
    {
        if (context.ContainingSymbol is not IMethodSymbol method)
            return;
        var name = method.ExplicitInterfaceImplementations is { Length: > 0 } implemented ? implemented[0].Name : method.Name;
        if (name is "Apply" or "ApplyBatch" && Implements(method, "IStateMachine", name))
            CheckApply(context, source, new Frame(method, context.Operation));
        else if (name is "Load" && Implements(method, "ISnapshotable", name))
            CheckLoad(context, source, new Frame(method, context.Operation));
    }

    private static bool Implements(IMethodSymbol method, string contract, string name)
    {
        var type = method.ContainingType;
        return type.AllInterfaces.Where(each => each.Name == contract && MosaikApi.Contains(each)).SelectMany(each => each.GetMembers(name))
            .Select(type.FindImplementationForInterfaceMember).Any(each => method.IsSameAs(each) || method.OverriddenMethod.IsSameAs(each));
    }

    private static void CheckApply(OperationAnalysisContext context, SourceIndex source, Frame apply)
    {
        var changedTypes = new HashSet<ISymbol?>(SymbolEqualityComparer.Default);
        List<IOperation> replies = [];
        CallWalker.Walk(apply, source, (operation, frame) =>
        {
            if (Mutation.Of(operation) is { } mutation)
                changedTypes.Add(GetChangedObject(mutation)?.Type);
            if (frame == apply && operation is IReturnOperation { ReturnedValue: { } reply } && operation.GetEnclosingFunction() is null)
                replies.Add(reply);
            return ReportInApply(context, source, operation, frame);
        }, context.CancellationToken);

        foreach (var reply in replies)
        {
            if (FindSharedState(reply, apply, changedTypes) is { } shared)
            {
                context.Report(Rules.LeakedState, shared, $"The reply '{shared.Syntax}'",
                    "is a part of the state, so later commands change it while the caller or a change feed reads it. Return a copy or an immutable value.");
            }
        }
    }

    private static bool ReportInApply(OperationAnalysisContext context, SourceIndex source, IOperation operation, Frame frame)
    {
        if (Nondeterminism.GetAdvice(operation, source) is { } advice)
        {
            if (!Nondeterminism.IsOnlyObserved(operation))
                context.Report(Rules.NondeterministicApply, frame.Locate(operation), Describe(operation, frame), advice);
            return true;
        }
        var problem = operation switch
        {
            _ when Effects.IsBlocking(operation) => "blocks the group, which applies no other command meanwhile. Wait outside Apply.",
            _ when Effects.IsInputOrOutput(operation) || Effects.StartsAsynchronousWork(operation) || IsCallback(operation, frame, source) =>
                "runs on every member, and again after a restart. Put inputs into the command, and publish results with context.Enqueue.",
            IInvocationOperation { TargetMethod: { Name: "Enqueue", ContainingType.Name: "ApplyContextExtensions" } }
                when context.ContainingSymbol.ContainingType is { IsAbstract: false } machine && !machine.AllInterfaces.Any(static each => each.Name == "IJobPublisher") =>
                "stops the group, because the state machine declares no work queues. Implement IJobPublisher, and list the queue in WorkQueues.",
            _ when Throws(operation) && IsRejection(operation, frame, context.ContainingSymbol.ContainingType) =>
                "stops the group on every member, also after a restart. Reply with an error, or ignore the command.",
            _ => null,
        };
        if (problem is not null)
            context.Report(Rules.EffectInApply, frame.Locate(operation), Describe(operation, frame), problem);
        return problem is not null;
    }

    private static string Describe(IOperation operation, Frame frame) =>
        frame.Qualify(operation.GetMember()?.Quote() ?? (operation is IConversionOperation ? "A cast" : "An exception"));

    // A delegate without a result, which the state machine has been given, exists only for its side effects, unless it gets the state to change.
    private static bool IsCallback(IOperation operation, Frame frame, SourceIndex source) =>
        operation is IInvocationOperation { TargetMethod: { MethodKind: MethodKind.DelegateInvoke, ReturnsVoid: true } } call
        && !call.Arguments.Any(argument => argument.Value.Type is { IsReferenceType: true, SpecialType: SpecialType.None } && frame.FindOuterVariable(argument.Value) is not null)
        && operation.GetReceiver() is { } callback && frame.FindOuterVariable(callback) is { } outer && outer.IsSameAs(callback.GetVariable())
        && source.GetInitializer(outer).Unwrap() is null or IParameterReferenceOperation;

    // The excluded exceptions mark code that is unfinished or that no command reaches.
    private static bool Throws(IOperation operation) => operation switch
    {
        IThrowOperation thrown => thrown.Exception.Unwrap()?.Type?.Name is not (null or "UnreachableException" or "NotImplementedException" or "ArgumentNullException"),
        IInvocationOperation { TargetMethod: { IsStatic: true, ContainingType.Name: "ArgumentOutOfRangeException" or "ArgumentException" } guard } => guard.Name is not "ThrowIfNull",
        _ => false,
    };

    // A helper of another type may guard a precondition that Apply has checked, and a default case marks code that no known command reaches.
    private static bool IsRejection(IOperation thrown, Frame frame, INamedTypeSymbol machine)
    {
        if (!frame.Function.ContainingType.IsSameAs(machine))
            return false;
        var site = thrown;
        for (var each = frame; each is not null; site = each.Call, each = each.Caller)
        {
            for (var part = site; part is not null; part = part.Parent)
            {
                if (part.Parent is ITryOperation { Catches.Length: > 0 } guarded && guarded.Body == part)
                    return false;
                if (part is ISwitchExpressionArmOperation { Pattern: IDiscardPatternOperation, Guard: null }
                    || (part is ISwitchCaseOperation section && section.Clauses.Any(static clause => clause.CaseKind == CaseKind.Default)))
                    return false;
            }
        }
        return true;
    }

    private static IOperation? GetChangedObject(Mutation mutation)
    {
        var changed = mutation.Kind is MutationKind.Assignment or MutationKind.Accumulation ? mutation.Target.GetReceiver() : mutation.Target;
        return changed is IInstanceReferenceOperation { ReferenceKind: InstanceReferenceKind.ImplicitReceiver } ? null : changed;
    }

    // The reply is shared if it comes from the state, and Apply changes objects of its type in place.
    private static IOperation? FindSharedState(IOperation? reply, Frame apply, HashSet<ISymbol?> changedTypes) => reply.Unwrap() switch
    {
        IConditionalOperation choice => FindSharedState(choice.WhenTrue, apply, changedTypes) ?? FindSharedState(choice.WhenFalse, apply, changedTypes),
        IObjectCreationOperation { Type.IsRecord: true } record =>
            record.Arguments.Select(argument => FindSharedState(argument.Value, apply, changedTypes)).FirstOrDefault(static shared => shared is not null),
        { Type.IsReferenceType: true } value when changedTypes.Contains(value.Type) && IsFromState(value, apply) => value,
        _ => null,
    };

    private static bool IsFromState(IOperation value, Frame apply)
    {
        if (value is not ILocalReferenceOperation { Local: var local })
            return IsStored(value, apply);
        return apply.Body.Descendants().Any(each => each switch
        {
            IArgumentOperation { Parameter.RefKind: RefKind.Out, Parent: IInvocationOperation { TargetMethod.Name: "TryGetValue" } lookup } =>
                each.Mentions(local) && IsStored(lookup.GetReceiver(), apply),
            IMemberReferenceOperation => each.GetReceivingLocal().IsSameAs(local) && IsStored(each, apply),
            _ => false,
        }) && !apply.Body.Descendants().Any(static each => Mutation.Of(each) is { Kind: MutationKind.Removal } || IsReplacement(each));
    }

    // An object that Apply has removed or replaced is no longer a part of the state.
    private static bool IsReplacement(IOperation operation) =>
        operation is ISimpleAssignmentOperation { Target: IMemberReferenceOperation { Instance: IInstanceReferenceOperation, Type.IsReferenceType: true } };

    // A computed property may return a copy.
    private static bool IsStored(IOperation? value, Frame apply) => apply.FindOuterVariable(value) is { IsStatic: false }
        && (value is not IPropertyReferenceOperation { Property: var property } || property.IsIndexer || property.HasBackingField());

    private static void CheckLoad(OperationAnalysisContext context, SourceIndex source, Frame load)
    {
        var changes = new OuterChanges();
        CallWalker.Walk(load, source, (operation, frame) =>
        {
            if (Mutation.Of(operation) is not { } mutation || changes.Record(mutation, frame) is not { } outer || mutation.Kind is MutationKind.Accumulation)
                return false;
            if (mutation.Kind is MutationKind.Appending or MutationKind.KeyedInsertion)
            {
                context.Report(Rules.LeakedState, frame.Locate(operation), frame.Qualify($"'{mutation.Target.Syntax}'"),
                    "keeps its old elements, but a lagging member calls Load on an instance that already has a state. Clear or replace the collection first.");
            }
            changes.Reset(mutation, outer);
            return false;
        }, context.CancellationToken);
    }
}
