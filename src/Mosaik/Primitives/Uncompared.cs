namespace Mosaik.Primitives;

/// <summary>Wraps a record's field to exclude it from the record's equality and hash code.</summary>
internal readonly record struct Uncompared<T>(T Value)
{
    public bool Equals(Uncompared<T> other) => true;

    public override int GetHashCode() => 0;
}
