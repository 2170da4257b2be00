namespace Mosaik.Postcard;

/// <summary>
/// A value has no postcard image: a lone surrogate, an undeclared subclass, an undefined enum value, null where a value is
/// required, or nesting beyond the limit. Nothing was written.
/// </summary>
/// <param name="message">What was wrong with the value.</param>
/// <param name="inner">The exception of the type's own code, if any.</param>
public sealed class PostcardEncodeException(string message, Exception? inner = null)
    : InvalidOperationException(message, inner)
{
    private const int MaxShown = 8;

    private string? _way;
    private int _length;

    /// <summary>What was wrong with the value, and the members that lead to it.</summary>
    public override string Message => _way is null ? base.Message : $"{base.Message} (reached through {_way})";

    /// <summary>Notes a member on the way to the value, from the inside to the outside.</summary>
    internal void NoteWay(Type owner, string member)
    {
        if (_length < MaxShown)
            _way = _length == 0 ? $"{owner.Name}.{member}" : $"{owner.Name}.{member} → {_way}";
        else if (_length == MaxShown)
            _way = $"… → {_way}";
        _length++;
    }
}
