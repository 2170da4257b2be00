namespace RealWorld;

/// <summary>Bounds every input, so that an oversized request gets 422 before it reaches a limit of the storage.</summary>
internal static class Validation
{
    public const int MaxLine = 500, MaxText = 100_000;
    private const int MaxTags = 20, MaxPageSize = 100, MaxOffset = 1_000_000_000;

    public static string Required(string? value, string name, int maxLength = MaxLine) =>
        Bounded(value, name, maxLength) is { } text && !string.IsNullOrWhiteSpace(text) ? text : throw Blank(name);

    public static string? Bounded(string? value, string name, int maxLength = MaxLine) =>
        value?.Length > maxLength ? throw new ApiException(422, name, $"must have at most {maxLength} characters") : value;

    public static int Offset(int offset) => Math.Clamp(offset, 0, MaxOffset);

    public static int Limit(int limit) => Math.Clamp(limit, 0, MaxPageSize);

    public static Draft ToDraft(ArticleInput? input) => input?.TagList?.Length > MaxTags
        ? throw new ApiException(422, "tagList", $"must have at most {MaxTags} tags")
        : new(Required(input?.Title, "title"), Required(input?.Description, "description"), Required(input?.Body, "body", MaxText),
            [.. new SortedSet<string>((input?.TagList ?? []).Select(static tag => Required(tag, "tag")), StringComparer.Ordinal)]);

    public static ArticleInput ToChange(ArticleInput? input) => input is null
        ? throw Blank("article")
        : new(Optional(input.Title, "title"), Optional(input.Description, "description"), Optional(input.Body, "body", MaxText), null);

    public static UserInput ToChange(UserInput? input) => input is null
        ? throw Blank("user")
        : new(Optional(input.Username, "username"), Optional(input.Email, "email"), Optional(input.Password, "password"),
            Bounded(input.Bio, "bio"), Bounded(input.Image, "image"));

    private static string? Optional(string? value, string name, int maxLength = MaxLine) => value is null ? null : Required(value, name, maxLength);

    private static ApiException Blank(string name) => new(422, name, "can't be blank");
}
