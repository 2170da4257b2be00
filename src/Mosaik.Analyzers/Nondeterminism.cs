using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.Operations;

namespace Mosaik.Analyzers;

/// <summary>Recognizes operations whose result differs between processes, and says what a state machine does instead.</summary>
internal static class Nondeterminism
{
    private const string Clock = "Use ApplyContext.Time with AgreesOnTime, or put the time into the command";
    private const string Local = "Compute the value before you submit the command, and put it into the command";
    private const string Culture = "Use the invariant culture";
    private const string HashOrder = "Sort the elements first, or use a sorted collection";
    private const int MaxLocals = 4;

    /// <summary>Returns whether an operation has another result on each call, as a clock or a random number has.</summary>
    public static bool Varies(IOperation operation) => operation.GetMember() is { } member && (IsClock(member) || IsRandom(operation, member));

    /// <summary>Returns the fix for a nondeterministic operation, and null for any other.</summary>
    public static string? GetAdvice(IOperation operation, SourceIndex source)
    {
        if (ConvertsDecimal(operation))
            return "Convert the number before you submit the command, because versions of .NET round it differently";
        if (operation.GetMember() is not { } member || member.IsInSource())
            return null;
        if (IsClock(member))
            return Clock;
        if (IsRandom(operation, member) || MosaikApi.GetLocallyRead(operation) is not null)
            return Local;
        return member.ContainingType.GetFullName() switch
        {
            "System.Environment" when member.Name is not "NewLine" => Local,
            "System.HashCode" when member.Name is "Combine" or "ToHashCode" => "Use a hash function without a random seed, such as XxHash3",
            "System.String" or "System.Object" when member.Name is "GetHashCode" && operation.GetReceiver()?.Type?.SpecialType is SpecialType.System_String =>
                "Use a hash function without a random seed, such as XxHash3",
            "System.Random" when operation.GetReceiver().GetVariable() is IFieldSymbol field && source.GetInitializer(field).Unwrap() is { } value && Varies(value) => Local,
            "System.TimeZoneInfo" when member.Name is "Local" => Local,
            "System.DateTime" or "System.DateTimeOffset" when member.Name is "ToLocalTime" or "LocalDateTime" => Local,
            "System.Globalization.CultureInfo" when member.Name is "CurrentCulture" or "CurrentUICulture" => Culture,
            "System.String" when member is IMethodSymbol { Name: "ToUpper" or "ToLower", Parameters.Length: 0 } => Culture,
            "System.Decimal" or "System.Double" or "System.Single" or "System.DateTime" or "System.DateTimeOffset" or "System.DateOnly"
                when member is IMethodSymbol { Name: "Parse" or "TryParse" } parse && !parse.Parameters.Any(static each => each.Type.Name == "IFormatProvider") => Culture,
            "System.Linq.Enumerable" when PicksByHashOrder(operation) => HashOrder,
            _ => null,
        };
    }

    /// <summary>Returns whether a value only reaches logs and metrics, directly or through locals, as a measured duration does.</summary>
    public static bool IsOnlyObserved(IOperation value) => IsOnlyObserved(value, MaxLocals);

    private static bool IsOnlyObserved(IOperation value, int locals)
    {
        for (var part = value; part.Parent is { } parent; part = parent)
        {
            if (Effects.IsTelemetry(parent))
                return true;
            if (part.GetReceivingLocal() is { } local)
                return locals > 0 && value.FindReads(local).TrueForAll(read => IsOnlyObserved(read, locals - 1));
            if (parent is IConditionalOperation { Type: null, WhenFalse: null } test && test.Condition == part)
                return test.WhenTrue is IBlockOperation block ? block.Operations.All(IsTelemetryStatement) : IsTelemetryStatement(test.WhenTrue);
            if (parent is IBlockOperation or IAssignmentOperation)
                break;
        }
        return false;
    }

    // The compiler converts a constant, so its value does not depend on the runtime.
    private static bool ConvertsDecimal(IOperation operation)
    {
        var input = operation switch
        {
            IConversionOperation { ConstantValue.HasValue: false } cast => cast.Operand,
            IInvocationOperation { Arguments.Length: 1 } call
                when call.TargetMethod.ContainingType.GetFullName() is "System.Convert" or "System.Decimal" => call.Arguments[0].Value,
            IObjectCreationOperation { Arguments.Length: 1 } creation => creation.Arguments[0].Value,
            _ => null,
        };
        return (GetNumberType(input?.Type), GetNumberType(operation.Type))
            is (SpecialType.System_Double or SpecialType.System_Single, SpecialType.System_Decimal)
            or (SpecialType.System_Decimal, SpecialType.System_Double or SpecialType.System_Single);

        static SpecialType? GetNumberType(ITypeSymbol? type) =>
            (type is INamedTypeSymbol { OriginalDefinition.SpecialType: SpecialType.System_Nullable_T } nullable ? nullable.TypeArguments[0] : type)?.SpecialType;
    }

    private static bool IsTelemetryStatement(IOperation statement) => statement is IExpressionStatementOperation { Operation: var expression }
        && Effects.IsTelemetry(expression is IConditionalAccessOperation access ? access.WhenNotNull : expression);

    private static bool IsClock(ISymbol member) => member.ContainingType.GetFullName() switch
    {
        "System.DateTime" or "System.DateTimeOffset" => member.Name is "Now" or "UtcNow" or "Today",
        "System.TimeProvider" or "System.Diagnostics.Stopwatch" =>
            member.Name is "GetUtcNow" or "GetLocalNow" or "GetTimestamp" or "GetElapsedTime" or "Elapsed" or "ElapsedMilliseconds" or "ElapsedTicks",
        "System.Environment" => member.Name is "TickCount" or "TickCount64",
        _ => false,
    };

    private static bool IsRandom(IOperation operation, ISymbol member) => member.ContainingType.GetFullName() switch
    {
        "System.Guid" => member.Name is "NewGuid" or "CreateVersion7",
        "System.Random" => member.Name is "Shared" || operation is IObjectCreationOperation { Arguments.Length: 0 },
        "System.Security.Cryptography.RandomNumberGenerator" => true,
        "System.IO.Path" => member.Name is "GetRandomFileName",
        _ => false,
    };

    // A member that has loaded a snapshot enumerates a hash table in another order than a member that has applied the removals.
    private static bool PicksByHashOrder(IOperation operation)
    {
        if (operation is not IInvocationOperation { TargetMethod: { Name: "Take" or "Skip" or "ElementAt" } or { Name: "First" or "FirstOrDefault" or "Last" or "LastOrDefault", Parameters.Length: 1 } })
            return false;
        var type = operation.GetReceiver()?.Type;
        return (type?.ContainingType ?? type).GetFullName() is "System.Collections.Generic.Dictionary" or "System.Collections.Generic.HashSet"
            or "System.Collections.Concurrent.ConcurrentDictionary" or "System.Collections.Immutable.ImmutableDictionary" or "System.Collections.Immutable.ImmutableHashSet";
    }
}
