using System.Collections.Immutable;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Diagnostics;

namespace Mosaik.Analyzers;

/// <summary>Finds the mistakes that Mosaik cannot see at run time. All rules share one analyzer, so that they bind each helper method once.</summary>
[DiagnosticAnalyzer(LanguageNames.CSharp)]
internal sealed class MosaikAnalyzer : DiagnosticAnalyzer
{
    public override ImmutableArray<DiagnosticDescriptor> SupportedDiagnostics { get; } =
    [
        Rules.NondeterministicApply, Rules.EffectInApply, Rules.LeakedState, Rules.RepeatedEffect, Rules.BypassedTransaction, Rules.DeferredWork,
        Rules.UnawaitedWrite, Rules.IgnoredComparison, Rules.DroppedLock, Rules.UnsafeRetry, Rules.UnpreservedType, Rules.DateTimeKey,
        Rules.LostUpdate, Rules.UnsavedChange, Rules.RetriedInsert, Rules.ChangedCapture,
    ];

    public override void Initialize(AnalysisContext context)
    {
        context.EnableConcurrentExecution();
        context.ConfigureGeneratedCodeAnalysis(GeneratedCodeAnalysisFlags.None);
        context.RegisterCompilationStartAction(static start =>
        {
            var source = new SourceIndex(start.Compilation);
            start.RegisterOperationAction(method => StateMachineCheck.Run(method, source), OperationKind.MethodBody);
            start.RegisterOperationAction(function => RepeatedFunctionCheck.Run(function, source), OperationKind.DelegateCreation);
            start.RegisterOperationAction(function => CapturedVariableCheck.Run(function, source), OperationKind.DelegateCreation);
            start.RegisterOperationAction(handler => RetryCheck.Run(handler, source), OperationKind.CatchClause);
            start.RegisterOperationAction(call => RetryCheck.RunOnPolicy(call, source), OperationKind.Invocation);
            start.RegisterOperationAction(call => StoredTypeCheck.Run(call, source), OperationKind.Invocation);
            start.RegisterOperationAction(call => LostUpdateCheck.Run(call, source), OperationKind.Invocation);
            start.RegisterOperationAction(read => UnsavedChangeCheck.Run(read, source), OperationKind.Invocation, OperationKind.Conversion);
            start.RegisterOperationAction(ResultCheck.Run, OperationKind.Invocation);
        });
    }
}
