namespace Mosaik.Postcard;

/// <summary>
/// The exception that is thrown when a value cannot be encoded, because of an unpaired surrogate, an undeclared derived
/// class, an undefined enum value, a null where a value is required, or excessive nesting. Nothing is written in that
/// case.
/// </summary>
/// <param name="message">A description of the problem.</param>
/// <param name="inner">The exception that the type's own code threw, if any.</param>
public sealed class PostcardEncodeException(string message, Exception? inner = null)
    : InvalidOperationException(message, inner)
{
    private const int MaxPathSegments = 8;

    private string? _path;
    private int _depth;

    /// <summary>A description of the problem, including the member path to the invalid value.</summary>
    public override string Message => _path is null ? base.Message : $"{base.Message} (reached through {_path})";

    /// <summary>Adds a member to the front of the path, as the exception propagates outward.</summary>
    internal void PrependToPath(Type owner, string member)
    {
        if (_depth < MaxPathSegments)
            _path = _depth == 0 ? $"{owner.Name}.{member}" : $"{owner.Name}.{member} → {_path}";
        else if (_depth == MaxPathSegments)
            _path = $"… → {_path}";
        _depth++;
    }
}
