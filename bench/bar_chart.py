"""Horizontal bar charts as SVG, for the documentation."""
from collections.abc import Mapping
from xml.sax.saxutils import escape

COLOURS = ("#0072b2", "#009e73", "#d55e00", "#e69f00", "#cc79a7")  # Distinct for colour-blind readers.
WIDTH = 680
LABEL_WIDTH = 200
BAR_WIDTH_MAX = 410
ROW_HEIGHT = 14
GROUP_GAP = 12
LEGEND_CHARACTER_WIDTH = 7


def bar_chart(title: str, groups: Mapping[str, Mapping[str, float]]) -> str:
    """Draws a group of bars for each entry of `groups`. All groups have the same series, and each its own scale."""
    parts = [f'<text x="12" y="22" font-size="14" font-weight="bold">{escape(title)}</text>']
    x = LABEL_WIDTH
    for colour, name in zip(COLOURS, next(iter(groups.values())), strict=False):
        parts.append(f'<rect x="{x}" y="34" width="10" height="10" fill="{colour}"/>'
                     f'<text x="{x + 14}" y="43">{escape(name)}</text>')
        x += 30 + LEGEND_CHARACTER_WIDTH * len(name)
    y = 58
    for label, values in groups.items():
        middle = y + len(values) * ROW_HEIGHT // 2 + 4
        parts.append(f'<text x="{LABEL_WIDTH - 8}" y="{middle}" text-anchor="end">{escape(label)}</text>')
        largest = max(values.values()) or 1
        for colour, value in zip(COLOURS, values.values(), strict=False):
            width = max(1, round(BAR_WIDTH_MAX * value / largest))
            text = f"{value:,.0f}" if value >= 100 else f"{value:.1f}"
            parts.append(f'<rect x="{LABEL_WIDTH}" y="{y}" width="{width}" height="{ROW_HEIGHT - 2}" fill="{colour}"/>'
                         f'<text x="{LABEL_WIDTH + width + 5}" y="{y + 10}">{text}</text>')
            y += ROW_HEIGHT
        y += GROUP_GAP
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y}" font-family="sans-serif" '
                      f'font-size="12" role="img"><title>{escape(title)}</title>',
                      '<rect width="100%" height="100%" fill="#fff"/>', *parts, "</svg>\n"])
