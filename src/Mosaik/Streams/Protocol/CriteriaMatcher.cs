using System.Diagnostics.CodeAnalysis;
using Mosaik.Postcard;
using PolyType.Abstractions;

namespace Mosaik.Streams.Protocol;

/// <summary>The result of compiling a filter for a message type.</summary>
internal enum CriteriaOutcome
{
    /// <summary>The filter can be evaluated.</summary>
    Compiled,

    /// <summary>The message type has no such field or property (member), or the member's type does not support the comparison.</summary>
    Unsupported,

    /// <summary>A value cannot be decoded as the member's type.</summary>
    Malformed,
}

/// <summary>A filter compiled for a message type. Immutable and thread-safe.</summary>
internal sealed class CriteriaMatcher<T>
{
    private readonly MemberMatcher<T>[] _members;

    private CriteriaMatcher(Criteria criteria, MemberMatcher<T>[] members) => (Criteria, _members) = (criteria, members);

    public Criteria Criteria { get; }

    /// <summary>Compiles a non-empty filter.</summary>
    /// <param name="criteria">The filter, which may come from an untrusted peer.</param>
    /// <param name="matcher">The compiled filter, on success.</param>
    /// <param name="problem">On failure, a phrase that follows the option name "Criteria" in an error message.</param>
    public static CriteriaOutcome TryCompile(
        Criteria criteria, [NotNullWhen(true)] out CriteriaMatcher<T>? matcher, out string problem)
    {
        matcher = null;
        problem = "";
        var members = new MemberMatcher<T>[criteria.Conditions.Length];
        for (var i = 0; i < members.Length; i++)
        {
            var compiler = new CriterionCompiler<T>(criteria.Conditions[i]);
            compiler.Run();
            if (compiler.Matcher is not { } member)
            {
                problem = compiler.Problem;
                return compiler.Outcome;
            }

            members[i] = member;
        }

        matcher = new CriteriaMatcher<T>(criteria, members);
        return CriteriaOutcome.Compiled;
    }

    /// <summary>Returns whether all conditions are true. A member whose getter throws does not match.</summary>
    public bool Matches(T message)
    {
        try
        {
            foreach (var member in _members)
                if (!member.Matches(ref message))
                    return false;
            return true;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            // A getter is user code. A consumer's filter must not cause the sender to fail.
            return false;
        }
    }
}

/// <summary>Resolves the member that one condition refers to, and creates its matcher.</summary>
internal sealed class CriterionCompiler<T>(Criterion criterion) : TypeShapeVisitor
{
    /// <summary>The matcher, or null on failure.</summary>
    public MemberMatcher<T>? Matcher { get; private set; }

    public CriteriaOutcome Outcome { get; private set; } = CriteriaOutcome.Unsupported;

    public string Problem { get; private set; } = "";

    /// <summary>Sets <see cref="Outcome"/> and either <see cref="Matcher"/> or <see cref="Problem"/>.</summary>
    public void Run()
    {
        if (criterion.Member.Length == 0) // the condition compares the message itself
        {
            Compile(static (ref T message) => message, PostcardSerializer.Default.GetConverter<T>());
            return;
        }

        IPropertyShape? member;
        try
        {
            member = (PostcardSerializer.ShapeOf<T>() as IObjectTypeShape)?.Properties
                .FirstOrDefault(p => p.HasGetter && p.Name == criterion.Member);
        }
        catch (NotSupportedException)
        {
            member = null; // a type with a custom codec may have no shape, and then has no members to compare
        }

        if (member is null)
            Problem = $"refers to {criterion.Member}, which is not a serialized field or property of {typeof(T).GetDisplayName()}";
        else
            member.Accept(this);
    }

    public override object? VisitProperty<TDeclaringType, TPropertyType>(
        IPropertyShape<TDeclaringType, TPropertyType> propertyShape, object? state = null)
    {
        if (propertyShape.GetGetter() is Getter<T, TPropertyType> getter)
            Compile(getter, PostcardSerializer.Default.GetConverter(propertyShape.PropertyType));
        else
            Problem = $"refers to {criterion.Member}, which {typeof(T).GetDisplayName()} inherits; only fields and properties that the "
                + "type declares can be filtered";
        return null;
    }

    private void Compile<TValue>(Getter<T, TValue> getter, PostcardConverter<TValue> converter)
    {
        if (criterion.ValueType is { } type && type != typeof(TValue))
            Problem = $"compares {criterion.Member} with {type.GetDisplayName()}, but its type is {typeof(TValue).GetDisplayName()}";
        else if (criterion.AnyOf.IsEmpty)
            CompileRange(getter, converter);
        else
            CompileAnyOf(getter, converter);
    }

    private void CompileAnyOf<TValue>(Getter<T, TValue> getter, PostcardConverter<TValue> converter)
    {
        if (!IsComparable(typeof(TValue), typeof(IEquatable<TValue>)))
        {
            Problem = $"compares {criterion.Member} for equality, but its type {typeof(TValue).GetDisplayName()} has no value equality";
            return;
        }

        var values = new TValue[criterion.AnyOf.Length];
        for (var i = 0; i < values.Length; i++)
            if (!TryDecode(converter, criterion.AnyOf[i], out values[i]!)) // the array is used only if all values decode
                return;
        SetMatcher(new AnyOfMatcher<T, TValue>(getter, values));
    }

    private void CompileRange<TValue>(Getter<T, TValue> getter, PostcardConverter<TValue> converter)
    {
        if (!IsComparable(typeof(TValue), typeof(IComparable<TValue>)))
        {
            Problem = $"applies a range to {criterion.Member}, but its type {typeof(TValue).GetDisplayName()} has no ordering";
            return;
        }

        TValue? from = default, to = default;
        if (criterion.From is { } low && !TryDecode(converter, low, out from))
            return;
        if (criterion.To is { } high && !TryDecode(converter, high, out to))
            return;
        var comparer = typeof(TValue) == typeof(string)
            ? (IComparer<TValue>)(object)StringComparer.Ordinal
            : Comparer<TValue>.Default;
        SetMatcher(new RangeMatcher<T, TValue>(
            getter, (criterion.From is not null, from!), (criterion.To is not null, to!), comparer)); // a bound is read only if it exists
    }

    private bool TryDecode<TValue>(PostcardConverter<TValue> converter, byte[] bytes, [MaybeNullWhen(false)] out TValue value)
    {
        var result = converter.TryDecode(bytes, out value);
        if (result.IsSuccess && result.Offset == bytes.Length && value is not (null or double.NaN or float.NaN))
            return true;
        Outcome = CriteriaOutcome.Malformed;
        Problem = $"compares {criterion.Member} with a value that is not of type {typeof(TValue).GetDisplayName()}";
        return false;
    }

    private void SetMatcher(MemberMatcher<T> matcher) => (Matcher, Outcome) = (matcher, CriteriaOutcome.Compiled);

    private static bool IsComparable(Type type, Type requiredInterface) =>
        type.IsEnum || Nullable.GetUnderlyingType(type) is not null || type.IsAssignableTo(requiredInterface);
}
