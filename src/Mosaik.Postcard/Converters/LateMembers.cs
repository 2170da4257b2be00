using PolyType.Abstractions;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// The state of an object being deserialized: its constructor arguments, and the member assignments to run after construction.
/// </summary>
internal struct LateArguments<TOwner, TArguments>
{
    public TArguments Arguments;
    public LateAssignment<TOwner>? Assignments;

    public TOwner Construct(Constructor<TArguments, TOwner> constructor)
    {
        var owner = constructor(ref Arguments);
        Assignments?.Invoke(ref owner);
        return owner;
    }
}

/// <summary>Sets a member of an object that has been constructed.</summary>
internal delegate void LateAssignment<TOwner>(ref TOwner owner);

/// <summary>Reads one constructor argument into a <see cref="LateArguments{TOwner, TArguments}"/>.</summary>
internal sealed class ConstructorArgumentReader<TOwner, TArguments>(MemberReader<TArguments> inner) : MemberReader<LateArguments<TOwner, TArguments>>
{
    public override bool TryRead(ref PostcardReader reader, ref LateArguments<TOwner, TArguments> owner) =>
        inner.TryRead(ref reader, ref owner.Arguments);
}

/// <summary>A member that can be set only after its object has been constructed.</summary>
internal abstract class LateMember<TOwner>
{
    /// <summary>Creates a reader that sets the member immediately. Used for types with a parameterless constructor.</summary>
    public abstract MemberReader<TOwner> CreateReader();

    /// <summary>
    /// Creates a reader that defers the assignment until the object is constructed. Used for types with constructor parameters.
    /// </summary>
    public abstract MemberReader<LateArguments<TOwner, TArguments>> CreateReader<TArguments>();
}

/// <summary>A late member of type <typeparamref name="T"/>. <c>isOption</c> means that it is nullable, and encoded as a postcard option.</summary>
internal sealed class LateMember<TOwner, T>(Setter<TOwner, T> setter, PostcardConverter<T> converter, bool isOption) : LateMember<TOwner>
{
    public override MemberReader<TOwner> CreateReader() => Create(setter);

    public override MemberReader<LateArguments<TOwner, TArguments>> CreateReader<TArguments>() =>
        Create<LateArguments<TOwner, TArguments>>((ref state, value) => state.Assignments += (ref owner) => setter(ref owner, value));

    private MemberReader<TState> Create<TState>(Setter<TState, T> assign) =>
        isOption ? new NullableMemberReader<TState, T>(assign, converter) : new ConverterMemberReader<TState, T>(assign, converter);
}
