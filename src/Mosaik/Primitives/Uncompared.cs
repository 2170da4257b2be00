namespace Mosaik.Primitives;

/// <summary>A field of a record that has no say in whether two are equal.</summary>
internal readonly record struct Uncompared<T>(T Value)
{
    public bool Equals(Uncompared<T> other) => true;

    public override int GetHashCode() => 0;
}
